import { request } from "../shared/http";
import { messages } from "../shared/i18n";
import type { MenuItem } from "../shared/Menu";
import { common } from "../shared/messages";
import { ask } from "../shared/overlays";
import { url } from "./api";
import { Input } from "./Input";
import { text } from "./messages";
import type { Domain } from "./types";

export const own = messages("domainAlias", {
  begin: "Make it an alias",
  hint: (name: string) =>
    `Another hosted domain. Its addresses also receive mail at ${name}, unless ${name} has the same address.`,
  end: "End the alias",
  ending: (name: string, target: string) =>
    `The addresses of ${target} no longer receive mail at ${name}. The domain stays hosted.`,
});

/** The action that makes a domain an alias of another one, or ends that. */
export function domainAlias({ name, aliasOf }: Domain, onDone: () => void): MenuItem {
  const path = url(["domains", name, "alias"]);
  const begin = (): void =>
    ask({
      title: `${own.begin}: ${name}`,
      body: <Input label={text.aliasOf} name="target" hint={own.hint(name)} />,
      submit: common.save,
      onSubmit: (value) => request("PUT", path, { target: value("target").trim() }).then(onDone),
    });
  const end = (target: string): void =>
    ask({
      title: `${own.end}: ${name}`,
      body: own.ending(name, target),
      submit: own.end,
      isDestructive: true,
      onSubmit: () => request("DELETE", path).then(onDone),
    });
  return aliasOf ? { label: own.end, run: () => end(aliasOf) } : { label: own.begin, run: begin };
}
