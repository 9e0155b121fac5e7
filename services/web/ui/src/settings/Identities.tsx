import { Pencil, Plus, Trash2 } from "lucide-preact";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { formatAddress } from "../compose/addresses";
import { identities, identityOf, loadIdentities } from "../compose/identities";
import { readBack, set } from "../jmap/client";
import type { Identity } from "../jmap/types";
import { Button, IconButton } from "../shared/Button";
import { Field } from "../shared/Field";
import { useLoad } from "../shared/hooks";
import { ask, toastError } from "../shared/overlays";
import { Await } from "../shared/Status";
import { Choice } from "./Choice";
import { IdentityDialog } from "./IdentityDialog";
import { Item } from "./Item";
import { t } from "./messages";
import { preferences, updatePreferences } from "./preferences";
import { Section } from "./Section";

function askRemove(identity: Identity): void {
  ask({
    title: t.removeQuestion(formatAddress(identity)),
    submit: t.removeButton,
    isDestructive: true,
    onSubmit: () => set("Identity", { destroy: [identity.id] }).then(() => readBack(loadIdentities)),
  });
}

export function Identities(): JSX.Element {
  const loaded = useLoad(loadIdentities);
  const [edited, setEdited] = useState<Identity | "new">();
  const add = (
    <Button icon={Plus} onClick={() => setEdited("new")}>
      {t.addIdentity}
    </Button>
  );
  const all = identities.value;
  return (
    <Section title={t.pages.identities} about={t.identitiesAbout} action={add}>
      {all.length > 1 && (
        <div class="settings-pair">
          <Field label={t.defaultIdentity} hint={t.defaultIdentityHint}>
            {(field) => (
              <Choice
                {...field}
                value={identityOf(preferences.value.identityId).id}
                options={all.map((identity) => [identity.id, formatAddress(identity)] as const)}
                onChange={(identityId) => updatePreferences({ identityId }).catch(toastError)}
              />
            )}
          </Field>
        </div>
      )}
      <Await value={loaded}>
        {() => (
          <ul class="settings-list">
            {all.map((identity) => (
              <Item key={identity.id} name={formatAddress(identity)} detail={identity.textSignature || t.noSignature}>
                {identity.mayDelete && (
                  <IconButton icon={Trash2} label={t.remove(identity.email)} onClick={() => askRemove(identity)} />
                )}
                <IconButton icon={Pencil} label={t.edit(identity.email)} onClick={() => setEdited(identity)} />
              </Item>
            ))}
          </ul>
        )}
      </Await>
      {edited && (
        <IdentityDialog identity={edited === "new" ? undefined : edited} onClose={() => setEdited(undefined)} />
      )}
    </Section>
  );
}
