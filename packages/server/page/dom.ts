/** Returns the element with this id in `index.html`. */
export function byId<E extends HTMLElement = HTMLElement>(id: string): E {
  return document.getElementById(id) as E;
}

/** Creates an element. Strings in `children` become text; they are never parsed as HTML. */
export function element<K extends keyof HTMLElementTagNameMap>(
  name: K,
  attributes: Readonly<Record<string, string>> = {},
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[K] {
  const newElement = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) newElement.setAttribute(key, value);
  newElement.append(...children);
  return newElement;
}

/** Sets the text only if it differs, so that screen readers do not read it again. */
export function setText(target: HTMLElement, text: string): void {
  if (target.textContent !== text) target.textContent = text;
}

/** The content that each element shows, as JSON. `setChildren` compares it with the new content. */
const shownContent = new WeakMap<HTMLElement, string>();

/**
 * Replaces the children of `target` by those that `make` returns. Does nothing if `content` is the
 * same as in the last call for `target`.
 */
export function setChildren(target: HTMLElement, content: unknown, make: () => readonly Node[]): void {
  const text = JSON.stringify(content);
  if (shownContent.get(target) === text) return;
  shownContent.set(target, text);
  target.replaceChildren(...make());
}

/** Returns a row of a table. */
export function row(...cells: readonly (Node | string)[]): HTMLTableRowElement {
  return element(
    "tr",
    {},
    ...cells.map((cell) => element("td", typeof cell === "string" ? { title: cell } : {}, cell)),
  );
}

/** Returns a button that looks like a link. */
export function button(text: string, onClick: () => void): Node {
  const made = element("button", { class: "room" }, text);
  made.addEventListener("click", onClick);
  return made;
}
