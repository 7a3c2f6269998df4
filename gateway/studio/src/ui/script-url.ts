interface TrustedTypes {
    createPolicy(name: string, rules: { createScriptURL(): string }): { createScriptURL(input: string): string };
}

/** The address of one of Studio's own scripts, in the form that its content security policy demands for a worker. */
export function scriptUrl(path: string): string {
    const types = (window as { trustedTypes?: TrustedTypes }).trustedTypes;
    return types?.createPolicy("worker", { createScriptURL: () => path }).createScriptURL("") ?? path;
}
