// Two people share a browser.
import type { Page } from "@playwright/test";
import { Api, createKey, createTenant, type Site } from "./dev-server.ts";
import { accept, allow, button, expect, expectAccessible, openPage, signIn, test } from "./fixtures.ts";

async function invite(dev: Site, tenant_id: string, name: string): Promise<string> {
    const operator = new Api(dev.adminUrl, dev.operatorKey);
    await createTenant(operator, tenant_id);
    const { invitation } = await operator.call<{ invitation: string }>("POST", "/api/admin/invitations", {
        tenant_id,
        name,
    });
    return `${dev.url}/studio/#invitation=${invitation}`;
}

const expectPerson = (page: Page, name: string) => expect(page.locator(".account")).toContainText(name);
const proceed = (page: Page) => button(page, "Continue with Waggle sign-in");

async function newTab(page: Page, dev: Site): Promise<Page> {
    const tab = await page.context().newPage();
    await tab.goto(`${dev.url}/studio/`);
    return tab;
}

async function expectNobody(page: Page): Promise<void> {
    await proceed(page).click();
    await expect(page.getByLabel("Your invitation or API key")).toBeVisible();
}

for (const isOffline of [false, true]) {
    test(`after Sign out${isOffline ? " without a network" : ""}, the next person needs a credential`, async ({
        page,
        dev,
        tenant,
    }) => {
        await accept(page, await invite(dev, tenant, "Hana"));
        await button(page, "Sign out").click();
        await expect(page.getByRole("dialog")).toContainText("only browser");
        await expect(button(page, "Add a device")).toBeVisible();
        await expectAccessible(page);
        await page.context().setOffline(isOffline);
        await button(page, "Sign out anyway").click();
        if (isOffline) await expect(page.getByRole("alert").first()).toContainText("did not confirm");
        await page.context().setOffline(false);
        await page.reload();
        await expectNobody(page);
    });
}

test("an invitation for somebody else names both people, and then ends the earlier sign-in", async ({
    page,
    dev,
    tenant,
}) => {
    await accept(page, await invite(dev, tenant, "Zoe"));
    const link = await invite(dev, tenant, "Maria");
    const second = await page.context().newPage();
    const ask = async () => {
        await second.goto(link);
        await button(second, "Accept the invitation").click();
        await expect(second.getByRole("alert")).toContainText(/signed in as Zoe.*is for Maria/);
    };
    await ask();
    await expectAccessible(second);
    await button(second, "Stay Zoe").click();
    await expectPerson(second, "Zoe");
    await ask();
    await button(second, "Continue as Maria").click();
    await expectPerson(second, "Maria");
    await expect(button(page, "Sign in")).toBeVisible();
    await page.reload();
    await expectPerson(page, "Maria");
    await expectPerson(await newTab(page, dev), "Maria");
});

test("somebody else's key asks too, in Studio and on the gateway's page", async ({ page, dev, tenant }) => {
    const cara = await createKey(dev, tenant, ["graph:read"], "Cara");
    const [form, consent] = [await newTab(page, dev), await newTab(page, dev)];
    await expect(proceed(form)).toBeVisible();
    await expectNobody(consent);
    await accept(page, await invite(dev, tenant, "Hana"));
    await allow(consent, cara.key);
    await expect(consent.getByRole("main")).toContainText(/signed in as Hana.*is for Cara/s);
    await button(consent, "Cancel").click();
    await page.reload();
    await expectPerson(page, "Hana");

    await form.getByLabel("API key").fill(cara.key);
    await button(form, "Sign in").click();
    await button(form, "Continue as Cara").click();
    await expectPerson(form, "Cara");
    await expect(button(page, "Sign in")).toBeVisible();
    await expectNobody(page);
});

test("an earlier person's sign-out does not end the next person's sign-in", async ({ page, dev, tenant }) => {
    const ana = await createKey(dev, tenant, ["graph:read"], "Ana");
    const consent = await newTab(page, dev);
    await expectNobody(consent);
    await signIn(page, ana);
    await allow(consent, await invite(dev, tenant, "Ben"));
    await button(consent, "Continue as Ben").click();
    await expectPerson(consent, "Ben");
    await expect(button(page, "Sign in")).toBeVisible();
    await consent.close();
    await page.reload();
    await expectPerson(page, "Ben");
});

test("a browser and its tabs are one sign-in", async ({ page, dev, tenant }) => {
    await accept(page, await invite(dev, tenant, "Gus"));
    await openPage(page, "Sign-ins");
    await expect(page.getByRole("table", { name: "Sign-ins" }).getByRole("rowheader")).toHaveText([/this browser/]);
    const tab = new Api(dev.url, await page.evaluate(() => sessionStorage.getItem("waggle-credential") ?? ""));
    const { grants } = await tab.call<{ grants: { id: string; current: boolean }[] }>("GET", "/api/me/grants");
    await tab.call("DELETE", `/api/me/grants/${grants.find(({ current }) => current)?.id ?? ""}`);
    await expect.poll(async () => (await tab.fetch("GET", "/api/me")).status).toBe(401);
    await page.reload();
    await expectNobody(page);
});
