// A page of another origin, in a browser where an administrator is logged in.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "@playwright/test";
import { deliver, expect, logIn, png, test, until } from "./harness";
import { row } from "./mailbox";

/** Opens an empty page on its own port. */
async function openOther(page: Page, host: string): Promise<void> {
  const other = createServer((_, response) => {
    response.setHeader("Content-Type", "text/html").setHeader("Connection", "close").end("<title>Other</title>");
  });
  await new Promise<void>((listening) => other.listen(0, host, listening));
  try {
    await page.goto(`http://${host}:${(other.address() as AddressInfo).port}/`);
  } finally {
    other.close().closeAllConnections();
  }
}

/** Posts JSON with a text/plain form, into a frame. Returns the status. */
async function postForm(page: Page, url: string, body: object): Promise<number> {
  const answered = page.waitForResponse(url);
  await page.evaluate(
    ({ action, json }) => {
      const target = `frame${frames.length}`;
      const form = Object.assign(document.createElement("form"), { action, target, method: "POST" });
      // The browser sends NAME=VALUE.
      const field = { name: `${json.slice(0, -1)},"padding":"`, value: '"}' };
      form.enctype = "text/plain";
      form.append(Object.assign(document.createElement("input"), field));
      document.body.append(Object.assign(document.createElement("iframe"), { name: target }), form);
      form.submit();
    },
    { action: url, json: JSON.stringify(body) },
  );
  return (await answered).status();
}

/** The options of `fetch` that Playwright can pass to a page. */
type TextRequest = Pick<RequestInit, "method" | "mode"> & { headers?: Record<string, string>; body?: string };

/** The status as the page sees it: 0 for an opaque or failed response. */
function fetchStatus(page: Page, url: string, init: TextRequest = {}): Promise<number> {
  return page.evaluate(
    async (given) => (await fetch(given.url, { ...given.init, credentials: "include" }).catch(Response.error)).status,
    { url, init },
  );
}

/** Whether the page can load an image and open an event stream. */
function loads(page: Page, image: string, stream: string): Promise<boolean[]> {
  return page.evaluate(
    (urls) => {
      const picture = Object.assign(new Image(), { src: urls.image });
      const events = new EventSource(urls.stream, { withCredentials: true });
      const outcome = (target: EventTarget, success: string): Promise<boolean> =>
        new Promise((resolve) => {
          target.addEventListener(success, () => resolve(true));
          target.addEventListener("error", () => resolve(false));
        });
      return Promise.all([outcome(picture, "load"), outcome(events, "open").finally(() => events.close())]);
    },
    { image, stream },
  );
}

// Another port is the same site, so the browser sends even a SameSite=Strict cookie.
for (const [kind, host] of Object.entries({ "another port": "127.0.0.1", "another site": "127.0.0.2" })) {
  test(`a page of ${kind} cannot use the session`, async ({ page, context, server, alice, bob }) => {
    const files = [{ name: "scan.png", type: "image/png", content: png(8, 8) }];
    await deliver(server, alice, { from: "bob@remote.test", subject: "Private", text: "Private", files });
    await server.command(["admin", "grant", alice.address, "--global"]);
    await logIn(page, alice);
    await expect(row(page, "Private")).toBeVisible();
    const { accountId, ids } = await server.jmap(alice, "Email/query");
    const [{ attachments }] = (await server.jmap(alice, "Email/get", { ids })).list;
    const at = (path: string): string => server.url + path;
    const image = at(`/jmap/download/${accountId}/${attachments[0].blobId}/scan.png?type=image/png`);
    const stream = at("/jmap/events?types=*&closeafter=no&ping=0");
    const reads = ["/api/session", "/.well-known/jmap", "/api/admin/accounts", `/jmap/view/${ids[0]}`].map(at);
    const using = ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"];
    const domain = `d${host.at(-1)}.cross.test`;
    const writes = {
      "/jmap/api": { using, methodCalls: [["Email/set", { accountId, destroy: ids }, "0"]] },
      [`/jmap/upload/${accountId}`]: { any: "content" },
      "/api/admin/domains": { name: domain },
      "/api/session": bob,
    };
    const asJson = (body: object): TextRequest => ({
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
    });

    const other = await context.newPage();
    await openOther(other, host);
    for (const url of reads) expect(await fetchStatus(other, url), url).toBe(0);
    expect(await loads(other, image, stream)).toEqual([false, false]);
    expect(await fetchStatus(other, at("/api/session"), { method: "DELETE" })).toBe(0);
    for (const [path, body] of Object.entries(writes)) {
      expect([401, 403], path).toContain(await postForm(other, at(path), body));
      expect(await fetchStatus(other, at(path), asJson(body)), path).toBe(0);
      // Neither of these needs a preflight.
      await fetchStatus(other, at(path), { ...asJson(body), mode: "no-cors" });
      await other.evaluate(
        ({ url, json }) =>
          fetch(url, { method: "POST", mode: "no-cors", credentials: "include", body: new Blob([json]) }).then(
            () => undefined,
            () => undefined,
          ),
        { url: at(path), json: JSON.stringify(body) },
      );
    }
    for (const path of ["/", "/admin", `/jmap/view/${ids[0]}`]) {
      const count = other.frames().length;
      await other.evaluate(
        (src) => document.body.append(Object.assign(document.createElement("iframe"), { src })),
        at(path),
      );
      const shown = await until("the frame has loaded", () => other.frames()[count]?.url().replace("about:blank", ""));
      expect(shown, path).toMatch(/^chrome-error:/);
    }

    expect((await server.jmap(alice, "Email/query")).ids).toEqual(ids);
    expect(await server.command(["domain", "list"])).not.toContain(domain);
    // A link to web mail works, and Alice is still the one who is logged in.
    await other.evaluate((url) => location.assign(url), server.url);
    await expect(row(other, "Private")).toBeVisible();

    // The same requests succeed from the application's own origin.
    for (const url of reads) expect(await fetchStatus(page, url), url).toBe(200);
    expect(await loads(page, image, stream)).toEqual([true, true]);
    for (const [path, body] of Object.entries(writes)) {
      expect([200, 201, 204], path).toContain(await fetchStatus(page, at(path), asJson(body)));
    }
    expect((await server.jmap(alice, "Email/query")).ids).toEqual([]);
  });
}
