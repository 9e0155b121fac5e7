import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Button } from "../../shared/Button";
import { dateTime } from "../../shared/format";
import { useLoad } from "../../shared/hooks";
import { common } from "../../shared/messages";
import { toastError } from "../../shared/overlays";
import { Await, Badge } from "../../shared/Status";
import { me } from "../../shared/session";
import { Item } from "../Item";
import { Section } from "../Section";
import { account, revoke } from "./account";
import { t } from "./messages";

interface Session {
  id: string;
  current: boolean;
  createdAt: number;
  clientAddress: string;
  userAgent: string;
}

// A User-Agent names the products that it imitates too, so the more specific ones come first.
const BROWSERS = { "Edg/": "Edge", "OPR/": "Opera", "Firefox/": "Firefox", "Chrome/": "Chrome", "Safari/": "Safari" };
const SYSTEMS = {
  Android: "Android",
  iPhone: "iPhone",
  iPad: "iPad",
  Windows: "Windows",
  Mac: "macOS",
  Linux: "Linux",
};

function deviceOf({ userAgent }: Session): string {
  const find = (names: Record<string, string>) => Object.entries(names).find(([key]) => userAgent.includes(key))?.[1];
  return [find(BROWSERS), find(SYSTEMS)].filter(Boolean).join(", ") || userAgent || t.unknownDevice;
}

export function Sessions(): JSX.Element {
  const loaded = useLoad(async () => (await account<{ sessions: Session[] }>("GET", ["sessions"])).sessions);
  // A change of the password or of TOTP ends the other sessions.
  const user = useRef(me.value);
  useEffect(() => {
    if (user.current !== me.value) loaded.reload();
  }, [me.value]);
  const end = (...id: string[]) => revoke(["sessions", ...id]).then(loaded.reload, toastError);
  const action = (loaded.data?.length ?? 0) > 1 && <Button onClick={() => end()}>{t.endOthers}</Button>;
  return (
    <Section title={t.sessions} about={t.sessionsAbout} action={action}>
      <Await value={loaded}>
        {(sessions) => (
          <ul class="settings-list">
            {sessions.map((session) => (
              <Item
                key={session.id}
                name={deviceOf(session)}
                badge={session.current && <Badge tone="success">{t.thisBrowser}</Badge>}
                detail={`${session.clientAddress} · ${t.loggedIn(dateTime(session.createdAt))}`}
              >
                {!session.current && <Button onClick={() => end(session.id)}>{common.logOut}</Button>}
              </Item>
            ))}
          </ul>
        )}
      </Await>
    </Section>
  );
}
