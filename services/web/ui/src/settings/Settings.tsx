import { Filter, KeyRound, ShieldCheck, Signature, SlidersHorizontal, TreePalm, UserCheck } from "lucide-preact";
import type { JSX } from "preact";
import { href, route } from "../shared/router";
import { Filters } from "./filters/Filters";
import { General } from "./General";
import { Identities } from "./Identities";
import { t } from "./messages";
import { Senders } from "./Senders";
import { AppPasswords } from "./security/AppPasswords";
import { Password } from "./security/Password";
import { Sessions } from "./security/Sessions";
import { Tokens } from "./security/Tokens";
import { Totp } from "./security/Totp";
import { Vacation } from "./Vacation";
import "./settings.css";

const PAGES = [
  { name: "general", icon: SlidersHorizontal, sections: [General] },
  { name: "identities", icon: Signature, sections: [Identities] },
  { name: "filters", icon: Filter, sections: [Filters] },
  { name: "senders", icon: UserCheck, sections: [Senders] },
  { name: "vacation", icon: TreePalm, sections: [Vacation] },
  { name: "security", icon: ShieldCheck, sections: [Password, Totp, Sessions] },
  { name: "apps", icon: KeyRound, sections: [AppPasswords, Tokens] },
] as const;

/** The pages at #/settings/PAGE. */
export function Settings(): JSX.Element {
  const page = PAGES.find(({ name }) => name === route.value.path[1]) ?? PAGES[0];
  return (
    <div class="settings">
      <div class="settings-column stack">
        <h1>{t.settings}</h1>
        <nav class="settings-pages" aria-label={t.settings}>
          {PAGES.map(({ name, icon: Icon }) => (
            <a key={name} href={href(["settings", name])} aria-current={name === page.name ? "page" : undefined}>
              <Icon size={16} aria-hidden />
              {t.pages[name]}
            </a>
          ))}
        </nav>
        {page.sections.map((Section) => (
          <Section key={Section} />
        ))}
      </div>
    </div>
  );
}
