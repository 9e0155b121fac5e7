import { CircleUser, Keyboard, LogOut, Menu as MenuIcon, Settings, Share2, ShieldCheck } from "lucide-preact";
import type { JSX } from "preact";
import { Button, IconButton } from "../shared/Button";
import { Logo } from "../shared/Logo";
import { Menu } from "../shared/Menu";
import { common } from "../shared/messages";
import { toastError } from "../shared/overlays";
import { href, navigate } from "../shared/router";
import { logOut, me } from "../shared/session";
import { isPhone } from "../shared/theme";
import { share } from "../sharing";
import { t as sharing } from "../sharing/messages";
import { AreaLinks } from "./AreaLinks";
import { area } from "./areas";
import { t } from "./messages";
import { SearchBox } from "./SearchBox";
import { isHelpOpen } from "./shortcuts";

export function Header({ onFolders }: { onFolders: () => void }): JSX.Element {
  const [user, isMail] = [me.value, area.value === "mail"];
  return (
    <header class="top row">
      <Button class="skip" onClick={() => document.querySelector("main")?.focus()}>
        {t.skip}
      </Button>
      {isPhone.value && isMail ? (
        <IconButton icon={MenuIcon} label={t.folders} onClick={onFolders} />
      ) : (
        <a class="home" href="#/">
          <Logo />
        </a>
      )}
      {isMail && <SearchBox />}
      {!isPhone.value && <AreaLinks />}
      <span class="top-address muted truncate">{user?.address}</span>
      <Menu
        label={t.account}
        icon={CircleUser}
        items={[
          { label: t.settings, icon: Settings, run: () => navigate(href(["settings"])) },
          {
            label: t.shortcuts,
            icon: Keyboard,
            run: () => {
              isHelpOpen.value = true;
            },
          },
          { label: sharing.shareAccount, icon: Share2, run: () => share() },
          user?.admin && user.console && { label: t.console, icon: ShieldCheck, run: () => open("/admin") },
          { label: common.logOut, icon: LogOut, run: () => logOut().catch(toastError) },
        ]}
      />
    </header>
  );
}
