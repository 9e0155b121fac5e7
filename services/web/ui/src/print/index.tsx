// Prints the open conversation. The printout exists only while the browser prints.
import { render } from "preact";
import { openThread } from "../mail/thread";
import { toastError } from "../shared/overlays";
import { route } from "../shared/router";
import { Printout } from "./Printout";
import { loadSheets, loadSheetsNow, loadThreadNow, type Sheet } from "./sheets";

let root: HTMLElement | undefined;

function remove(): void {
  if (root) render(null, root);
  root?.remove();
  root = undefined;
}

function show(sheets: Sheet[]): HTMLElement {
  remove();
  root = document.body.appendChild(
    Object.assign(document.createElement("div"), { className: "printout", inert: true }),
  );
  render(<Printout sheets={sheets} />, root);
  return root;
}

/** Unlike the browser's own command, this waits for the images of collapsed messages. */
export async function printConversation(): Promise<void> {
  const thread = openThread.value;
  if (thread?.omitted.value) await thread.loadAll();
  const sheets = await loadSheets(thread?.messages.value ?? []);
  if (thread !== openThread.value) return;
  const hosts = [...show(sheets).querySelectorAll(".printout-html")];
  const images = hosts.flatMap((host) => [...(host.shadowRoot?.querySelectorAll("img") ?? [])]);
  await Promise.allSettled(images.map((image) => image.decode()));
  print();
}

addEventListener("beforeprint", () => {
  const thread = openThread.value;
  const emails = thread?.messages.value;
  try {
    if (!root && thread && emails?.length)
      show(loadSheetsNow(thread.omitted.value ? loadThreadNow(thread.id) : emails));
  } catch (error) {
    // The browser prints what the screen shows.
    toastError(error);
  }
});
addEventListener("afterprint", remove);
route.subscribe(remove);
