/** Changes to the styles of a message's elements that can be undone. They override the message's own rules. */
export class Restyling {
  private readonly earlier: [CSSStyleDeclaration, name: string, value: string, priority: string][] = [];

  set({ style }: HTMLElement, properties: Record<string, string>): void {
    for (const [name, value] of Object.entries(properties)) {
      this.earlier.push([style, name, style.getPropertyValue(name), style.getPropertyPriority(name)]);
      style.setProperty(name, value, "important");
    }
  }

  undo(): void {
    for (const [style, ...declaration] of this.earlier.splice(0).reverse()) style.setProperty(...declaration);
  }
}
