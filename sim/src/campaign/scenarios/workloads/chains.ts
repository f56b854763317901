import type { Link, Marked } from "./deployed-app.ts";

/** What clients have learned of the random numbers in each room. All of it must be a part of one chain (U9). */
export class Chains {
  readonly #links: (readonly [id: string, link: Link])[] = [];

  add(id: string, { count, drawn, sum }: Link): void {
    this.#links.push([id, { count, drawn, sum }]);
  }

  /** Returns an empty text if the final state of a room explains all its links. */
  findBreak(id: string, { draws, sum, misreads }: Marked): string {
    const sums = [0];
    for (const drawn of draws) sums.push(sums.at(-1)! + drawn);
    if (sums.at(-1) !== sum) return `the numbers of room ${id} add up to ${sums.at(-1)}, but its sum is ${sum}`;
    if (misreads > 0) return `a transaction has changed room ${id} in another state than it has read`;
    const [, wrong] =
      this.#links.find(
        ([room, link]) => room === id && (link.sum !== sums[link.count] || link.drawn !== (draws[link.count - 1] ?? 0)),
      ) ?? [];
    return wrong === undefined ? "" : `room ${id} has answered ${JSON.stringify(wrong)}, but has drawn ${draws.join()}`;
  }
}
