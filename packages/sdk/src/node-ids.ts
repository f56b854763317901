/** Joins the ids of nodes for a text field of the node status, separated by spaces. */
export function joinNodeIds(members: readonly { readonly node: number }[]): string {
  return members.map(({ node }) => node).join(" ");
}

/** Returns the ids in such a field; none if it is missing. */
export function parseNodeIds(text: string = ""): readonly number[] {
  return text === "" ? [] : text.split(" ").map(Number);
}
