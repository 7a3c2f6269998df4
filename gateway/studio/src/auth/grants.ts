import { BASE, request } from "../api/client.ts";
import type { Schemas } from "../api/types.ts";

export type Grant = Schemas["GrantInfo"];

export const loadGrants = () => request<Schemas["GrantList"]>("GET", "api/me/grants");

/** Neither a browser, nor Studio in one. */
export const isApplication = ({ client_id, redirect_uri, current }: Grant) =>
    !!client_id && !current && redirect_uri !== new URL("studio/", BASE).href;
