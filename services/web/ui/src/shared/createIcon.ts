// The bundle creates each Lucide icon with this. Lucide's own function renders an icon through two components,
// and computes class names and options that we do not use.
import type { LucideProps } from "lucide-preact";
import { type FunctionComponent, h } from "preact";

type Shape = [tag: string, attributes: Record<string, string>];

/** `side` is that of the view box. `json` has the shapes: see `plainIcons` in bundle.mjs. */
export default function createIcon(side: number, json: string): FunctionComponent<LucideProps> {
  let shapes: Shape[] | undefined;
  const parsed = (): Shape[] => {
    shapes ??= JSON.parse(json) as Shape[];
    return shapes;
  };
  return ({ size = 24, strokeWidth = 2, ...rest }) =>
    h(
      "svg",
      {
        width: size,
        height: size,
        viewBox: `0 0 ${side} ${side}`,
        fill: "none",
        stroke: "currentColor",
        "stroke-width": strokeWidth,
        "stroke-linecap": "round",
        "stroke-linejoin": "round",
        "aria-hidden": rest["aria-label"] ? undefined : true,
        ...rest,
      } as object,
      parsed().map(([tag, attributes]) => h(tag, attributes)),
    );
}
