// Takes the place of Lucide's createLucideIcon in the bundle. Lucide's own renders each icon through two
// components, and computes class names and options that we do not use.
import type { LucideProps } from "lucide-preact";
import { type FunctionComponent, h } from "preact";

interface Shapes {
  /** The side of the view box. */
  size?: number;
  node: [tag: string, attributes: Record<string, string>][];
}

export default function createIcon({ size: side = 24, node }: Shapes): FunctionComponent<LucideProps> {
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
      node.map(([tag, attributes]) => h(tag, attributes)),
    );
}
