import type { Lane, TraceEvent } from "../trace/trace.ts";

/**
 * How two nodes are cut off from each other: in both directions (`cut`), or in one (`cut one`). The
 * diagram uses these values as CSS classes.
 */
type Cut = "cut" | "cut one";

/** The directions of links that are cut, each as `FROM TO`. */
type Links = ReadonlySet<string>;

/**
 * Draws which nodes are cut off from each other. Each node is a vertical lane of the diagram. The
 * gap between two neighbouring lanes is shaded while their nodes are cut off. It has slanted lines
 * if only one direction is cut.
 *
 * If two nodes with other lanes between them are cut off from each other, all gaps between the two
 * are shaded. This is not done if one of these gaps is already shaded because the nodes next to it
 * are cut off.
 *
 * @param xs - horizontal positions of the lanes, by the id of the node.
 * @param ys - vertical positions of the events.
 */
export function drawCutShading(
  events: readonly TraceEvent[],
  lanes: readonly Lane[],
  xs: ReadonlyMap<number, number>,
  ys: readonly number[],
  bottom: number,
): string[] {
  // Without nodes, the lanes are the user's processes.
  const hasNodes = lanes.some(({ kind }) => kind === "node");
  const nodes = lanes.filter(({ kind }) => kind === "node" || !hasNodes).map(({ id }) => id);
  const nodesLeftToRight = nodes.toSorted((left, right) => xs.get(left)! - xs.get(right)!);
  const links = new Set<string>();
  const drawn: string[] = [];
  let shownGaps: readonly (Cut | null)[] = [];
  const shownSinceYs = nodesLeftToRight.map(() => 0);
  const changeShownGaps = (next: readonly (Cut | null)[], y: number): void => {
    for (let gap = 0; gap < nodesLeftToRight.length - 1; gap++) {
      const cut = shownGaps[gap] ?? null;
      if (cut === (next[gap] ?? null)) continue;
      const [x1, x2] = [xs.get(nodesLeftToRight[gap]!)!, xs.get(nodesLeftToRight[gap + 1]!)!];
      const from = shownSinceYs[gap]!;
      // If several links are cut at the same instant, only the last state is drawn.
      if (cut !== null && y > from)
        drawn.push(`<rect class="${cut}" x="${x1}" y="${from}" width="${x2 - x1}" height="${y - from}"/>`);
      shownSinceYs[gap] = y;
    }
    shownGaps = next;
  };
  events.forEach(({ kind, lane, peer }, index) => {
    if (kind !== "cut" && kind !== "heal") return;
    if (kind === "cut") links.add(`${lane} ${peer}`);
    else links.delete(`${lane} ${peer}`);
    changeShownGaps(gapsOf(nodesLeftToRight, links), ys[index]!);
  });
  changeShownGaps([], bottom);
  return drawn;
}

function gapsOf(nodesLeftToRight: readonly number[], links: Links): readonly (Cut | null)[] {
  const gaps = nodesLeftToRight.slice(1).map((id, index) => cutOf(nodesLeftToRight[index]!, id, links));
  const neighbourGaps = [...gaps];
  for (let left = 0; left < nodesLeftToRight.length; left++) {
    for (let right = left + 2; right < nodesLeftToRight.length; right++) {
      const cut = cutOf(nodesLeftToRight[left]!, nodesLeftToRight[right]!, links);
      if (cut === null || neighbourGaps.slice(left, right).some((gap) => gap !== null)) continue;
      for (let gap = left; gap < right; gap++) gaps[gap] ??= cut;
    }
  }
  return gaps;
}

function cutOf(one: number, other: number, links: Links): Cut | null {
  const [there, back] = [links.has(`${one} ${other}`), links.has(`${other} ${one}`)];
  return there && back ? "cut" : there || back ? "cut one" : null;
}
