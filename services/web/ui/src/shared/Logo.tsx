import type { JSX } from "preact";

/** The picture of icon.svg. As an image, it would cost a request and a document of its own. */
export function Logo(): JSX.Element {
  return (
    <span class="logo row">
      <svg width={26} height={26} viewBox="0 0 32 32" aria-hidden="true">
        <rect width={32} height={32} rx={8} fill="#2458d3" />
        <path d="M7 10h18v13H7zM7 11l9 7 9-7" fill="none" stroke="#fff" stroke-width={2} stroke-linejoin="round" />
      </svg>
      Postino
    </span>
  );
}
