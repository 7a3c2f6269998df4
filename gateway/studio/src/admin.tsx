// The entry point on the admin listener.
import { render } from "preact";
import { AuditPage } from "./admin/audit/AuditPage.tsx";
import { ClusterPage } from "./admin/ClusterPage.tsx";
import { KeysPage } from "./admin/KeysPage.tsx";
import { hasStatus, request } from "./api/client.ts";
import type { Schemas } from "./api/types.ts";
import { SignIn } from "./auth/SignIn.tsx";
import { ignoreDoubleClicks } from "./ui/double-click.ts";
import { useRoute } from "./ui/route.ts";
import { Shell } from "./ui/Shell.tsx";
import { initTheme } from "./ui/theme.ts";

/** The tenants that the key administers: its own, or the first page of all for an operator. */
async function identify(): Promise<string[]> {
    try {
        const { tenants } = await request<Schemas["TenantPage"]>("GET", "api/admin/tenants");
        return tenants.map((tenant) => tenant.tenant_id);
    } catch (error) {
        if (!hasStatus(error, 403)) throw error;
        // A key with namespace permissions may use only the key routes.
        const { keys } = await request<Schemas["KeyPage"]>("GET", "api/admin/keys");
        return [...new Set(keys.map((key) => key.tenant_id))];
    }
}

function Admin({ tenants, signOut }: { tenants: string[]; signOut: () => void }) {
    const route = useRoute();
    const page = route.page === "audit" || route.page === "cluster" ? route.page : "";
    return (
        <Shell
            pages={[
                { id: "", title: "Keys" },
                { id: "audit", title: "Audit" },
                { id: "cluster", title: "Cluster" },
            ]}
            page={page}
            account={<span class="badge">Admin</span>}
            signOut={signOut}
        >
            {page === "" && <KeysPage tenants={tenants} />}
            {page === "audit" && <AuditPage tenants={tenants} />}
            {page === "cluster" && <ClusterPage />}
        </Shell>
    );
}

initTheme();
ignoreDoubleClicks();
render(
    <SignIn
        purpose="Manage keys, read the audit log and check the cluster."
        hint="An operator key, or a tenant’s key with admin:read."
        identify={identify}
    >
        {(tenants, signOut) => <Admin tenants={tenants} signOut={signOut} />}
    </SignIn>,
    document.body,
);
