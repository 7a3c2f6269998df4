// A browser and an OAuth client that take one step at a time, so that a test can change any of them.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";

export const REDIRECT = "http://127.0.0.1/callback";
export type Fields = Record<string, string>;
export type Reply = { status: number; headers: Headers; text: string; json: any };

export const digest = (text: string) => createHash("sha256").update(text).digest("base64url");

/** Stays on loopback, and follows no redirect. */
export async function send(url: string | URL, init: RequestInit = {}): Promise<Reply> {
  assert.equal(new URL(url).hostname, "127.0.0.1");
  const response = await fetch(url, { ...init, redirect: "manual", signal: AbortSignal.timeout(30_000) });
  const { status, headers } = response;
  const text = await response.text();
  return { status, headers, text, json: headers.get("content-type")?.includes("json") ? JSON.parse(text) : undefined };
}

export function api(url: string, credential: string, body?: object, method = body ? "POST" : "GET"): Promise<Reply> {
  const headers = {
    authorization: `Bearer ${credential}`,
    accept: "application/json, text/event-stream",
    "content-type": "application/json",
  };
  return send(url, { method, headers, body: JSON.stringify(body) });
}

export function ok(reply: Reply): Reply["json"] {
  assert.ok(reply.status < 300, `${reply.status} ${reply.text}`);
  return reply.json;
}

export function refused(reply: Reply, error: string, status = 400): void {
  assert.equal(reply.status, status, reply.text);
  assert.equal(reply.json?.error ?? /<code>(\w+)<\/code>/.exec(reply.text)?.[1], error, reply.text);
}

export function location(reply: Reply): URL {
  assert.equal(reply.status, 303, reply.text);
  return new URL(reply.headers.get("location")!);
}

export class Browser {
  readonly #cookies = new Map<string, string>();

  async open(url: string | URL, form?: Fields): Promise<Reply> {
    const headers = { cookie: [...this.#cookies.values()].join("; ") };
    const reply = await send(url, { headers, ...(form && { method: "POST", body: new URLSearchParams(form) }) });
    for (const [pair] of reply.headers.getSetCookie().map((line) => line.split(";"))) this.#cookies.set(pair.split("=")[0], pair);
    return reply;
  }

  /** Opens a consent page, and has `sender` submit it. */
  async consent(url: string | URL, fields: Fields = {}, sender: Browser = this): Promise<Reply> {
    const { text } = await this.open(url);
    const request = /name="request" value="([^"]+)"/.exec(text)?.[1];
    assert.ok(request, text);
    return sender.open(new URL("consent", url), { request, ...fields });
  }
}

export class Flow {
  readonly browser = new Browser();
  readonly verifier = randomBytes(32).toString("base64url");
  readonly base: string;
  readonly request: Fields;

  constructor(base: string, changes: Fields = {}) {
    this.base = base;
    this.request = {
      client_id: "editor",
      response_type: "code",
      redirect_uri: REDIRECT,
      code_challenge: digest(this.verifier),
      code_challenge_method: "S256",
      resource: `${base}/mcp`,
      state: "a b&c",
      ...changes,
    };
  }

  get url(): string {
    return `${this.base}/oauth/authorize?${new URLSearchParams(this.request)}`;
  }

  post(endpoint: string, fields: Fields = {}): Promise<Reply> {
    const body = new URLSearchParams({ client_id: this.request.client_id, ...fields });
    return send(`${this.base}/oauth/${endpoint}`, { method: "POST", body });
  }

  consent(fields: Fields = {}): Promise<Reply> {
    return this.browser.consent(this.url, fields);
  }

  redeem(redirect: Reply, changes: Fields = {}): Promise<Reply> {
    const code = location(redirect).searchParams.get("code")!;
    return this.post("token", { grant_type: "authorization_code", code, code_verifier: this.verifier, ...changes });
  }

  renew({ refresh_token }: Fields, changes: Fields = {}): Promise<Reply> {
    return this.post("token", { grant_type: "refresh_token", refresh_token, ...changes });
  }

  async signIn(secret: string): Promise<Fields> {
    return ok(await this.redeem(await this.consent({ secret })));
  }
}
