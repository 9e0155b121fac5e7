// "Filter messages like this".
import { call } from "../../jmap/client";
import type { GetResponse } from "../../jmap/types";
import { authorOf } from "../../junk/rules";
import type { Summary } from "../../mail/emails";
import { common } from "../../shared/messages";
import { present, toast } from "../../shared/overlays";
import { unquoted } from "./matching";
import { plan } from "./plan";
import { RuleDialog } from "./RuleDialog";
import { loadScripts, saveRules } from "./scripts";
import type { Condition, Rule } from "./sieve";

const LIST_ID = "header:List-Id:asText";

async function add(rule: Rule): Promise<void> {
  const scripts = await loadScripts();
  await saveRules(scripts, [...plan(scripts.list).program.rules, rule]);
  toast({ text: common.saved });
}

/** Opens a new rule for the email's mailing list (RFC 2919), or else for its sender. */
export async function filterSimilar(email: Summary): Promise<void> {
  const given = { ids: [email.id], properties: [LIST_ID] };
  const { list } = await call<GetResponse<{ [LIST_ID]: string | null }>>("Email/get", given);
  // With its angle brackets, the id is not part of another list's id.
  const listId = /<[^<>]+>/.exec(list[0]?.[LIST_ID] ?? "")?.[0];
  const condition: Condition = listId
    ? { field: "list", header: "", match: "contains", value: listId }
    : { field: "from", header: "", match: "is", value: unquoted(authorOf(email) ?? "") };
  present((close) => <RuleDialog proposed={[condition]} onSave={add} onClose={close} />);
}
