import type { Lane } from "../trace/trace.ts";

/**
 * Returns the ids of the nodes and clients that the description of a violation names. Each of them
 * is a lane of the diagram.
 *
 * If the description names a client, the result also has all nodes, because any node may have
 * served that client. If the description names no lane, the result has all lanes.
 *
 * A description may name a client by its number, as in `client 3` or `process 3`, or by its id, as
 * in `client 1027`.
 */
export function findNamedLanes(witness: string, lanes: readonly Lane[]): readonly number[] {
  const numbersAfter = (words: RegExp): Set<number> =>
    new Set([...witness.matchAll(words)].flatMap(([, list]) => list!.match(/\d+/gu)!.map(Number)));
  const nodes = numbersAfter(/\bnodes? ((?:\d+(?:, | and )?)+)/gu);
  const clients = numbersAfter(/\b(?:clients?|process(?:es)?) ((?:\d+(?:, | and )?)+)/gu);
  const namedLanes = lanes.filter(({ id, name, kind }) => {
    const number = Number(name.slice(name.indexOf(" ") + 1));
    if (kind === "client") return clients.has(number) || clients.has(id);
    return clients.size > 0 || nodes.has(number);
  });
  return (namedLanes.length === 0 ? lanes : namedLanes).map(({ id }) => id);
}

/**
 * Returns the slots that the description of a violation names, as in `slot 7` or `slots 7 and 9`.
 */
export function findNamedSlots(witness: string): readonly number[] {
  return [...witness.matchAll(/\bslots? ((?:\d+(?:, | and |\u2026)?)+)/gu)].flatMap(([, list]) =>
    list!.match(/\d+/gu)!.map(Number),
  );
}

/** Returns the group that the description of a violation names, as in `group 2`; 1 by default. */
export function findNamedGroup(witness: string): number {
  return Number(/\bgroup (\d+)/u.exec(witness)?.[1] ?? 1);
}
