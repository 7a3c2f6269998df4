"""`waggle standalone` signs people in through Glewlwyd, the OpenID Connect provider in Debian."""

import base64
import hashlib
import json
import re
import sqlite3
import time
import urllib.request
from contextlib import closing
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit

from support import WAGGLE, Case, clean_environment, free_address, run, until

SCHEMA = Path("/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3")
TEMPLATE = Path("/usr/share/glewlwyd/templates/glewlwyd-debian.conf.properties")
CALLBACK, VERIFIER, SECRET = "http://127.0.0.1/callback", "v" * 43, "dummy"
ANA = {"username": "ana", "name": "Ana", "enabled": True, "scope": ["openid", "g_profile"], "groups": ["staff"]}


class Browser:
    """Keeps cookies, and returns redirects and errors as they are."""

    def __init__(self):
        self.opener = urllib.request.OpenerDirector()
        self.opener.add_handler(urllib.request.HTTPHandler())
        self.opener.add_handler(urllib.request.HTTPCookieProcessor())

    def send(self, method, url, body="", headers=None):
        with self.opener.open(urllib.request.Request(url, body.encode() or None, headers or {}, method=method), timeout=60) as reply:
            reply.text = reply.read().decode()
            return reply


class Provider(Case):
    def setUp(self):
        super().setUp()
        self.url, self.provider_url, self.administrator = f"http://{free_address()}", f"http://{free_address()}", Browser()
        self.issuer = f"{self.provider_url}/api/oidc"
        self.start_glewlwyd()
        self.configure_glewlwyd()
        self.start_server()
        self.sign_in()
        self.assert_renews()

    def start_glewlwyd(self):
        database, config = self.dir / "glewlwyd.db", self.dir / "glewlwyd.conf"
        with closing(sqlite3.connect(database, isolation_level=None)) as connection:
            connection.execute("PRAGMA synchronous = OFF")
            connection.executescript(SCHEMA.read_text())
            users = json.loads(connection.execute("SELECT gumi_parameters FROM g_user_module_instance").fetchone()[0])
            users["data-format"]["groups"] = {"multiple": True, "read": True, "write": True}
            connection.execute("UPDATE g_user_module_instance SET gumi_parameters = ?", [json.dumps(users)])
        own = {"bind_address": "127.0.0.1", "port": urlsplit(self.issuer).port, "external_url": self.provider_url, "log_mode": "console"}
        lines = [line for line in TEMPLATE.read_text().splitlines() if not line.startswith(("@include", *own))]
        lines += [f"{name} = {json.dumps(value)}" for name, value in own.items()]
        config.write_text("\n".join([*lines, f'database = {{ type = "sqlite3"; path = "{database}" }}']))
        self.glewlwyd = self.spawn("glewlwyd", "-c", config, env=clean_environment(self.dir), grace_seconds=0)
        until("Glewlwyd", lambda: Browser().send("GET", f"{self.provider_url}/config").status == 200)

    def call_glewlwyd(self, method, path, body=None, browser=None):
        url, text = f"{self.provider_url}/api/{path}", json.dumps(body) if body else ""
        reply = (browser or self.administrator).send(method, url, text, {"Content-Type": "application/json"})
        self.assertEqual(reply.status, 200, f"{path}: {reply.text}")

    def configure_glewlwyd(self):
        # The schema creates this account.
        self.call_glewlwyd("POST", "auth/", {"username": "admin", "password": "password"})
        key = run("openssl", "genrsa", "2048")
        oidc = {"jwt-type": "rsa", "jwt-key-size": "256", "key": key, "cert": run("openssl", "rsa", "-pubout", input=key)}
        oidc |= {"iss": self.issuer, "allowed-scope": ["openid"], "subject-type": "public", "name-claim": "mandatory"}
        oidc |= dict.fromkeys(["jwks-show", "pkce-allowed", "auth-type-code-enabled", "auth-type-refresh-enabled"], True)
        oidc |= dict.fromkeys(["code-duration", "access-token-duration", "refresh-token-duration"], 3600)
        oidc["claims"] = [{"name": "groups", "user-property": "groups", "type": "string", "mandatory": True}]
        self.call_glewlwyd("POST", "mod/plugin/", {"name": "oidc", "module": "oidc", "enabled": True, "parameters": oidc})
        self.client = {"client_id": "waggle", "client_secret": SECRET, "confidential": True, "enabled": True, "scope": []}
        self.client |= {"redirect_uri": [f"{self.url}/oauth/callback"], "authorization_type": ["code", "refresh_token"]}
        self.client["token_endpoint_auth_method"] = ["client_secret_basic", "client_secret_post"]
        self.call_glewlwyd("POST", "client/", self.client)
        self.call_glewlwyd("POST", "user/", ANA | {"password": SECRET})

    def start_server(self):
        secret = self.dir / "provider-secret"
        secret.touch(0o600)
        secret.write_text(SECRET)
        env = clean_environment(self.dir) | {
            "WAGGLE__NODE__DISK_RESERVE_BYTES": "64MiB",
            "WAGGLE__OIDC__ISSUER": self.issuer,
            "WAGGLE__OIDC__GRANTS": "staff -> team graph:read graph:write",
            "WAGGLE__SIGN_IN__CLIENTS": f"editor {CALLBACK}",
            "WAGGLE__SIGN_IN__PROVIDER_CLIENT_ID": "waggle",
            "WAGGLE__SIGN_IN__PROVIDER_SECRET_FILE": str(secret),
            "WAGGLE__SIGN_IN__RECHECK_INTERVAL": "1s",
        }
        options = ["--json", "--url", self.url, "--admin-listen", free_address(), "--data", self.dir / "data"]
        self.spawn(WAGGLE, "standalone", *options, env=env, ready_seconds=120, grace_seconds=0)

    def location(self, reply):
        self.assertIn("Location", reply.headers, reply.text)
        return reply.headers["Location"]

    def sign_in(self):
        browser = Browser()
        self.call_glewlwyd("POST", "auth/", {"username": "ana", "password": SECRET}, browser)
        self.call_glewlwyd("PUT", "auth/grant/waggle", {"scope": "openid"}, browser)
        query = {"client_id": "editor", "redirect_uri": CALLBACK, "response_type": "code", "code_challenge_method": "S256"}
        query["code_challenge"] = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=")
        page = browser.send("GET", f"{self.url}/oauth/authorize?{urlencode(query)}")
        consent = urlencode({"request": re.search(r'name="request" value="(.*?)"', page.text)[1]})
        to_provider = self.location(browser.send("POST", f"{self.url}/oauth/consent", consent, {"Origin": self.url}))
        # g_continue stands for the button on Glewlwyd's login page.
        to_gateway = self.location(browser.send("GET", f"{to_provider}&g_continue"))
        (code,) = parse_qs(urlsplit(self.location(browser.send("GET", to_gateway))).query)["code"]
        self.assertEqual(self.exchange(grant_type="authorization_code", code=code, code_verifier=VERIFIER), (200, None))

    def exchange(self, **form):
        """-> the status and the error. New tokens are kept."""
        reply = Browser().send("POST", f"{self.url}/oauth/token", urlencode(form | {"client_id": "editor"}))
        answer = json.loads(reply.text)
        if reply.status == 200:
            self.tokens = answer
        return reply.status, answer.get("error")

    def renew(self):
        time.sleep(1.5)  # Until a recheck is due.
        return self.exchange(grant_type="refresh_token", refresh_token=self.tokens["refresh_token"])

    def call(self, *arguments):
        env = clean_environment(self.dir) | {"WAGGLE_URL": self.url, "WAGGLE_KEY": self.tokens["access_token"]}
        return run(WAGGLE, *arguments, cwd=self.dir, env=env)

    def assert_renews(self):
        self.assertEqual(self.renew(), (200, None))
        self.call("memory", "search", "billing")

    def test_a_person_signs_in_and_renews(self):
        self.call("memory", "add", "Billing deploys on Fridays")
        self.assert_renews()
        self.assertIn("Fridays", self.call("memory", "search", "billing"))

    def test_a_person_moved_to_another_group_loses_access(self):
        self.call_glewlwyd("PUT", "user/ana", ANA | {"groups": ["alumni"]})
        self.assertEqual(self.renew(), (400, "invalid_grant"))

    def test_a_deleted_person_cannot_renew(self):
        self.call_glewlwyd("DELETE", "user/ana")
        self.assertEqual(self.renew(), (503, "temporarily_unavailable"))

    def test_a_sign_in_outlasts_a_wrong_client_secret(self):
        before = self.tokens
        self.call_glewlwyd("PUT", "client/waggle", self.client | {"client_secret": "another"})
        self.assertEqual(self.renew(), (503, "temporarily_unavailable"))
        until("the refusal", lambda: "provider cannot be used" in (self.dir / f"{WAGGLE.name}.log").read_text(), 10)
        self.call_glewlwyd("PUT", "client/waggle", self.client)
        self.tokens = before
        self.assert_renews()

    def test_access_continues_while_the_provider_is_stopped(self):
        self.glewlwyd.kill()
        self.assert_renews()
        self.assert_renews()
