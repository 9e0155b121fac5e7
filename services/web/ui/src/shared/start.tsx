import "./chunks";
import "./theme";
import { effect } from "@preact/signals";
import { type ComponentType, type JSX, render } from "preact";
import { LoggingOut, mayDropActions } from "../actions/logout";
import { removeCopies } from "../compose/logout";
import { guardDevice } from "../offline/device";
import { Button } from "./Button";
import { Dialog } from "./Dialog";
import { useLoad } from "./hooks";
import { isExpired } from "./http";
import { type Catalogues, translate } from "./i18n";
import { LoginForm } from "./LoginForm";
import { Logo } from "./Logo";
import { common } from "./messages";
import { Overlays, toastError } from "./overlays";
import { Await, Notice } from "./Status";
import { beforeLogout, hasEnded, logOut, logoutChecks, me, refreshMe, unfinishedLogout } from "./session";

/** Throws a better error than the one with which the session check failed. */
type Explain = (error: unknown) => never;

function Gate({ application: Application, explain }: { application: ComponentType; explain?: Explain }): JSX.Element {
  const checked = useLoad(() => refreshMe().catch(explain));
  if (hasEnded.value) return unfinishedLogout.value ? <LoggingOut /> : <main />;
  if (me.value === undefined) return <Await value={checked}>{() => null}</Await>;
  if (me.value === null) {
    return (
      <main class="login">
        <div class="card stack">
          <h1>
            <Logo />
          </h1>
          <LoginForm />
        </div>
      </main>
    );
  }
  // The application stays mounted behind the login, though hidden, so that an open draft survives.
  return (
    <>
      <Application />
      <Overlays />
      {isExpired.value && (
        <div class="relogin">
          <Dialog title={common.logIn}>
            <div class="stack">
              <Notice>{common.expired}</Notice>
              <LoginForm address={me.value.address} />
              <Button variant="quiet" onClick={() => logOut().catch(toastError)}>
                {common.logOut}
              </Button>
            </div>
          </Dialog>
        </div>
      )}
    </>
  );
}

/** The title may have a subject or an address. */
function hideWhileExpired(): (() => void) | undefined {
  // `isExpired` is also set before the first login.
  const isHidden = isExpired.value && Boolean(me.value) && !hasEnded.value;
  document.documentElement.classList.toggle("is-expired", isHidden);
  if (!isHidden && !hasEnded.value) return undefined;
  const { title } = document;
  document.title = "Postino";
  return () => {
    document.title = title;
  };
}

/** Shows the application once a user is logged in. */
export function start(application: ComponentType, catalogues: Catalogues, explain?: Explain): void {
  logoutChecks.add(mayDropActions);
  beforeLogout.add(removeCopies);
  guardDevice();
  effect(hideWhileExpired);
  const show = (): void =>
    render(<Gate application={application} explain={explain} />, document.getElementById("app") ?? document.body);
  void Promise.all([translate(catalogues), globalThis.styled]).then(show);
}
