// A load balancer, and an identity provider whose responses a test can change.
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { createServer, type RequestListener, request } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { digest } from "./flow.ts";

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Sends each request to the next gateway, without retries. */
export function startBalancer(gateways: string[]): Promise<string> {
  let turn = 0;
  return listen((incoming, outgoing) => {
    const { method, headers, url: path } = incoming;
    const forwarded = request(gateways[turn++ % gateways.length], { method, headers, path }, (reply) =>
      reply.pipe(outgoing.writeHead(reply.statusCode!, reply.headers)),
    );
    incoming.pipe(forwarded.on("error", () => outgoing.destroy()));
  });
}

/** `error` is what the token endpoint returns for this person. */
export type Account = { claims: Record<string, unknown>; error?: string; hasBadSignature?: boolean };

export class MockProvider {
  readonly secret = "dummy-secret";
  issuer = "";
  readonly #keys = generateKeyPairSync("rsa", { modulusLength: 2048 });
  /** By code or refresh token, each of which works once. */
  readonly #logins = new Map<string, { account: Account; query: URLSearchParams }>();

  async start(): Promise<void> {
    this.issuer = await listen(async (incoming, outgoing) => {
      const form = new URLSearchParams(await text(incoming));
      const body = incoming.url === "/token" ? this.#tokens(form, incoming.headers.authorization) : this.#document(incoming.url);
      outgoing.writeHead("error" in body ? 400 : 200, { "content-type": "application/json" }).end(JSON.stringify(body));
    });
  }

  /** Returns the redirect to the gateway. */
  logIn({ searchParams: query }: URL, account: Account): URL {
    const code = randomUUID();
    this.#logins.set(code, { account, query });
    return new URL(`${query.get("redirect_uri")}?${new URLSearchParams({ code, state: query.get("state")!, iss: this.issuer })}`);
  }

  jwt(claims: object, hasBadSignature = false): string {
    const iat = Math.floor(Date.now() / 1000);
    const usual = { iss: this.issuer, aud: "gateway", iat, exp: iat + 600, groups: ["staff"] };
    const parts = [{ alg: "RS256", kid: "one" }, { ...usual, email: "person@example.org", email_verified: true, ...claims }];
    const body = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    return `${body}.${sign("sha256", Buffer.from(hasBadSignature ? "other" : body), this.#keys.privateKey).toString("base64url")}`;
  }

  #document(path?: string): object {
    if (path === "/keys") return { keys: [{ ...this.#keys.publicKey.export({ format: "jwk" }), kid: "one" }] };
    return {
      issuer: this.issuer,
      jwks_uri: `${this.issuer}/keys`,
      authorization_endpoint: `${this.issuer}/authorize`,
      token_endpoint: `${this.issuer}/token`,
      authorization_response_iss_parameter_supported: true,
    };
  }

  #tokens(form: URLSearchParams, authorization?: string): object {
    if (authorization !== `Basic ${btoa(`gateway:${this.secret}`)}`) return { error: "invalid_client" };
    const presented = form.get("code") ?? form.get("refresh_token")!;
    const login = this.#logins.get(presented);
    if (!login) return { error: "invalid_grant" };
    const { account, query } = login;
    if (form.has("code") && digest(form.get("code_verifier") ?? "") !== query.get("code_challenge")) return { error: "invalid_grant" };
    if (account.error) return { error: account.error };
    const refresh_token = `upstream-${randomUUID()}`;
    this.#logins.set(refresh_token, login).delete(presented);
    const id_token = this.jwt({ nonce: query.get("nonce"), ...account.claims }, account.hasBadSignature);
    return { access_token: "upstream-access", refresh_token, id_token };
  }
}
