import { Plus } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { useLoad } from "../../shared/hooks";
import { request } from "../../shared/http";
import { messages } from "../../shared/i18n";
import { Menu } from "../../shared/Menu";
import { ask } from "../../shared/overlays";
import { RecentSignOn } from "../../shared/SignOn";
import { Await, Notice } from "../../shared/Status";
import { me } from "../../shared/session";
import type { Token } from "../../shared/token";
import { url } from "../api";
import { CopyButton } from "../CopyButton";
import { Input } from "../Input";
import { text } from "../messages";
import { Page } from "../Page";
import { removal } from "../remove";
import { Table } from "../Table";

export const own = messages("apiPage", {
  about:
    "Scripts can do all that the console does. A token has your rights, and its actions are audited under your name.",
  description: "OpenAPI description",
  tokens: "Your tokens",
  none: "You have no admin tokens.",
  add: "New token",
  name: "Name",
  days: "Lifetime in days",
  daysHint: "Leave it empty for no expiry.",
  password: "Your password",
  created: "Created",
  expires: "Expires",
  once: "Copy this token now. It cannot be shown again.",
  removal: "Scripts that use this token stop working.",
});

const TOKENS = "/api/account/tokens";

export function Api(): JSX.Element {
  const list = useLoad(() => request<{ tokens: Token[] }>("GET", TOKENS));
  const [issued, setIssued] = useState<string>();
  const add = (): void =>
    ask({
      title: own.add,
      body: (
        <>
          <Input label={own.name} name="name" />
          <Input label={own.days} name="days" kind="number" hint={own.daysHint} value="90" isOptional />
          {me.value?.sso ? <RecentSignOn /> : <Input label={own.password} name="password" kind="password" />}
        </>
      ),
      submit: text.add,
      onSubmit: async (value) => {
        const expiresInDays = Math.ceil(Number(value("days"))) || undefined;
        const body = { name: value("name"), password: value("password"), scope: "admin", expiresInDays };
        setIssued((await request<{ token: string }>("POST", TOKENS, body)).token);
        list.reload();
      },
    });
  const button = (
    <Button variant="primary" icon={Plus} onClick={add}>
      {own.add}
    </Button>
  );
  return (
    <Page title={text.api} actions={button} least="read-only" source={list}>
      <div class="card stack">
        <p>{own.about}</p>
        <code>{`curl -H "Authorization: Bearer $TOKEN" ${location.origin}${url(["queue"])}`}</code>
        <a href={url(["openapi.json"])}>{own.description}</a>
      </div>
      <div role="status">
        {issued && (
          <Notice tone="success">
            <p>{own.once}</p>
            <div class="row">
              <code>{issued}</code>
              <CopyButton value={issued} name="token" />
            </div>
          </Notice>
        )}
      </div>
      <h2>{own.tokens}</h2>
      <Await value={list}>
        {({ tokens }) => (
          <Table
            label={own.tokens}
            rows={tokens.filter(({ scope }) => scope === "admin")}
            id={(token) => token.id}
            empty={own.none}
            columns={[
              { title: own.name, cell: (token) => token.name },
              { title: own.created, kind: "short", cell: (token) => dateTime(token.createdAt) },
              {
                title: own.expires,
                kind: "short",
                cell: (token) => (token.expiresAt ? dateTime(token.expiresAt) : "–"),
              },
              {
                title: text.actions,
                kind: "actions",
                least: "read-only",
                cell: ({ id, name }) => (
                  <Menu
                    label={text.actionsFor(name)}
                    items={[removal(name, own.removal, `${TOKENS}/${id}`, list.reload)]}
                  />
                ),
              },
            ]}
          />
        )}
      </Await>
    </Page>
  );
}
