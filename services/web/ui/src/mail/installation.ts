/**
 * Links the web app manifest, so that the browser offers to install web mail. The page does not link it itself:
 * Chromium would fetch and check it while the script compiles, which delays the list.
 */
export function offerInstallation(): void {
  const href = document.querySelector<HTMLMetaElement>("meta[name=manifest]")?.content;
  if (href) document.head.append(Object.assign(document.createElement("link"), { rel: "manifest", href }));
}
