import {
  AtSign,
  Menu as Bars,
  Braces,
  Building2,
  ChartColumn,
  CircleUser,
  Contact,
  DatabaseBackup,
  Gauge,
  Globe,
  Inbox,
  Languages,
  ListChecks,
  ListOrdered,
  LogOut,
  type LucideIcon,
  Mail,
  MailWarning,
  Moon,
  Network,
  Scale,
  ScrollText,
  Server,
  Share2,
  ShieldAlert,
  ShieldCheck,
  ShieldOff,
  Sun,
  Users,
} from "lucide-preact";
import type { ComponentType, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Button, IconButton } from "../shared/Button";
import { language, languageChoice, messages } from "../shared/i18n";
import { Logo } from "../shared/Logo";
import { Menu } from "../shared/Menu";
import { common } from "../shared/messages";
import { toastError } from "../shared/overlays";
import { href, route } from "../shared/router";
import { StrongLoginRequired } from "../shared/SignOn";
import { Empty } from "../shared/Status";
import { logOut, me } from "../shared/session";
import { isDark, themeChoice } from "../shared/theme";
import { isGlobal, may } from "./api";
import { lazy } from "./lazy";
import { text } from "./messages";
import { Account } from "./pages/Account";
import { Accounts } from "./pages/Accounts";
import { Administrators } from "./pages/Administrators";
import { Aliases } from "./pages/Aliases";
import { Api } from "./pages/Api";
import { Audit } from "./pages/Audit";
import { Backups } from "./pages/Backups";
import { Cluster } from "./pages/Cluster";
import { Domain } from "./pages/Domain";
import { Domains } from "./pages/Domains";
import { Holds } from "./pages/Holds";
import { Import } from "./pages/Import";
import { Message } from "./pages/Message";
import { Messages } from "./pages/Messages";
import { Overview } from "./pages/Overview";
import { Queue } from "./pages/Queue";
import { RemovedAccounts } from "./pages/RemovedAccounts";
import { Reports } from "./pages/Reports";
import { Shares } from "./pages/Shares";
import { Spam } from "./pages/Spam";
import "./admin.css";

export const own = messages("frame", {
  pages: "Pages",
  mailFlow: "Mail flow",
  protection: "Protection",
  addresses: "People and domains",
  oversight: "Oversight",
  system: "System",
  account: "Your account",
  mail: "Web mail",
  light: "Light theme",
  dark: "Dark theme",
  otherLanguage: "Italiano",
  refused: (address: string) => `${address} is not an administrator.`,
  grant: "An operator can grant access with this command:",
});

const Groups = lazy(async () => (await import("./pages/Groups")).Groups);
const Group = lazy(async () => (await import("./pages/Group")).Group);
const Lookup = lazy(async () => (await import("./pages/Lookup")).Lookup);
const Quarantine = lazy(async () => (await import("./pages/Quarantine")).Quarantine);
const Quarantined = lazy(async () => (await import("./pages/Quarantine")).Quarantined);
const Organisations = lazy(async () => (await import("./pages/Organisations")).Organisations);
const Rules = lazy(async () => (await import("./pages/Rules")).Rules);
const Directories = lazy(async () => (await import("./pages/Directories")).Directories);
const Directory = lazy(async () => (await import("./pages/Directory")).Directory);

const TASKS = ["mailFlow", "protection", "addresses", "oversight", "system"] as const;
const PAGES = [
  ["overview", Gauge, Overview, "mailFlow"],
  ["messages", Mail, Messages, "mailFlow"],
  ["queue", ListOrdered, Queue, "mailFlow"],
  ["reports", ChartColumn, Reports, "mailFlow"],
  ["quarantine", ShieldAlert, Quarantine, "protection"],
  ["spam", MailWarning, Spam, "protection"],
  ["rules", ListChecks, Rules, "protection"],
  ["accounts", Users, Accounts, "addresses"],
  ["aliases", AtSign, Aliases, "addresses"],
  ["groups", Contact, Groups, "addresses"],
  ["shares", Share2, Shares, "addresses"],
  ["domains", Globe, Domains, "addresses"],
  ["organisations", Building2, Organisations, "addresses"],
  ["directories", Network, Directories, "addresses"],
  ["administrators", ShieldCheck, Administrators, "oversight"],
  ["audit", ScrollText, Audit, "oversight"],
  ["holds", Scale, Holds, "oversight"],
  ["cluster", Server, Cluster, "system"],
  ["backups", DatabaseBackup, Backups, "system"],
  ["api", Braces, Api, "system"],
] as const satisfies [string, LucideIcon, ComponentType, (typeof TASKS)[number]][];
const GLOBAL_PAGES: string[] = ["organisations", "directories", "cluster", "backups", "holds"];

function AccountMenu(): JSX.Element {
  function switchTheme(): void {
    themeChoice.value = isDark.value ? "light" : "dark";
  }
  function switchLanguage(): void {
    languageChoice.value = language.value === "it" ? "en" : "it";
  }
  return (
    <Menu
      label={own.account}
      icon={CircleUser}
      items={[
        me.value?.mail && { label: own.mail, icon: Inbox, run: () => location.assign("/") },
        { label: isDark.value ? own.light : own.dark, icon: isDark.value ? Sun : Moon, run: switchTheme },
        { label: own.otherLanguage, icon: Languages, run: switchLanguage },
        { label: common.logOut, icon: LogOut, run: () => logOut().catch(toastError) },
      ]}
    />
  );
}

function Refusal({ address }: { address: string }): JSX.Element {
  return (
    <main class="login">
      <Empty icon={ShieldOff}>
        <h1>{own.refused(address)}</h1>
        <p>{own.grant}</p>
        <code>postino admin grant {address} --global</code>
        <Button onClick={() => logOut().catch(toastError)}>{common.logOut}</Button>
      </Empty>
    </main>
  );
}

function accountPage(id: string): JSX.Element {
  if (id === "import") return may() ? <Import /> : <Accounts />;
  if (id === "removed") return <RemovedAccounts />;
  return <Account key={id} address={id} />;
}

export function Console(): JSX.Element {
  const [isNavigating, setNavigating] = useState(false);
  useEffect(() => setNavigating(false), [route.value]);
  if (me.value?.adminWithheld) return <StrongLoginRequired />;
  if (!me.value?.admin) return <Refusal address={me.value?.address ?? ""} />;
  const pages = PAGES.filter(([name]) => isGlobal() || !GLOBAL_PAGES.includes(name));
  const [wanted, id] = route.value.path;
  const [current, , Shown] = pages.find(([name]) => name === wanted) ?? PAGES[0];
  const detail =
    id &&
    {
      messages: <Message key={id} id={id} />,
      quarantine: <Quarantined key={id} id={id} />,
      domains: <Domain key={id} name={id} />,
      accounts: accountPage(id),
      aliases: <Lookup />,
      groups: <Group key={id} address={id} />,
      directories: <Directory key={id} domain={id} />,
    }[current as string];
  return (
    <div class="console">
      <header class="row">
        <IconButton
          class="pages-toggle"
          icon={Bars}
          label={own.pages}
          aria-expanded={isNavigating}
          onClick={() => setNavigating(!isNavigating)}
        />
        <Logo />
        <span class="muted">{text.console}</span>
        <span class="truncate muted console-user">{me.value.address}</span>
        <AccountMenu />
      </header>
      <nav aria-label={own.pages} class={isNavigating ? "open" : undefined}>
        {TASKS.map((task) => (
          <div key={task}>
            <p id={`task-${task}`}>{own[task]}</p>
            <ul aria-labelledby={`task-${task}`}>
              {pages
                .filter(([, , , of]) => of === task)
                .map(([name, Icon]) => (
                  <li key={name}>
                    <a class="row" href={href([name])} aria-current={name === current ? "page" : undefined}>
                      <Icon size={16} aria-hidden />
                      {text[name]}
                    </a>
                  </li>
                ))}
            </ul>
          </div>
        ))}
      </nav>
      <main>{detail || <Shown />}</main>
    </div>
  );
}
