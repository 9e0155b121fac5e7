// Recovers from a failed request for the page's script or style sheet. It is inline: a file could fail too.
import { fetchAsset, pause } from "./assets";
import { readPreloads } from "./preload";

declare global {
  /** Resolves when the style sheet has loaded. */
  var styled: Promise<void> | undefined;
}

const FAILURES = "postino.failedLoads";
const isSheet = (target: unknown): target is HTMLLinkElement =>
  target instanceof HTMLLinkElement && target.rel === "stylesheet";

/** Grows across reloads, so that a page that can never load does not flood the server. */
function nextPauseMs(): number {
  try {
    const failures = Number(sessionStorage.getItem(FAILURES));
    sessionStorage.setItem(FAILURES, String(failures + 1));
    return Math.min(20 * failures ** 2, 5000);
  } catch {
    return 2000;
  }
}

/** The application has not rendered yet, so a reload loses nothing. */
async function recover({ target }: Event): Promise<void> {
  const url = isSheet(target) ? target.href : target instanceof HTMLScriptElement ? target.src : "";
  if (!url.startsWith(`${location.origin}/assets/`)) return;
  const [found] = await Promise.all([fetchAsset(url), pause(nextPauseMs())]);
  if (isSheet(target) && found !== "gone") target.replaceWith(target.cloneNode());
  // A document never requests a failed module again.
  else location.reload();
}

function forgetFailures(): void {
  try {
    if (document.querySelector("#app > *")) sessionStorage.removeItem(FAILURES);
  } catch {
    // The browser refuses storage.
  }
}

addEventListener("pagehide", forgetFailures);
document.addEventListener("error", recover, true);
globalThis.styled = new Promise((resolve) => {
  document.addEventListener("load", ({ target }) => isSheet(target) && resolve(), true);
});
readPreloads();
