import type { Mutant } from "../mutant.ts";
import { DISK_DAMAGE } from "../../faults/fault-effects.ts";

const file = "packages/log/src/wal/recovery.ts";

export const restOfLogCut: readonly Mutant[] = [
  {
    id: "21",
    what: "When a node starts, it removes everything after the first damaged place in the newest file of its log.",
    patches: [
      {
        file,
        anchor: "      for (const step of steps) {\n",
        replacement: `      for (const step of steps) {
        if (this.#isTornUnitCut) continue;
        if (step.kind === "gap-part" && this.#isLastWithUnits(segment)) {
          const whole = steps.filter((one) => one.kind === "unit" && one.unit.end <= step.from).at(-1);
          if (whole !== undefined && whole.kind === "unit") {
            cutOff.push({ from: step.from, end: findWrittenEnd(content.sectors, step.from) });
            this.#lastUnitNumber = whole.unit.header.unit;
            this.#position = step.from;
            this.#isTornUnitCut = true;
            continue;
          }
        }
`,
      },
      {
        file,
        anchor: "if (content.damage.length > 0 && step.isLast && this.#isLastWithUnits(segment)) {",
        replacement: "if (content.damage.length > 0 && this.#isLastWithUnits(segment)) {",
      },
      {
        file,
        anchor: "if (isTorn(unit, this.#tails, this.#strays)) {",
        replacement: "if (unit.offset > 0) {",
      },
      {
        file,
        anchor: "cutOff.push({ from: unit.offset, end: unit.end });",
        replacement: "cutOff.push({ from: unit.offset, end: findWrittenEnd(segmentContent.sectors, unit.offset) });",
      },
      {
        file,
        anchor: 'if (this.#isTornUnitCut || this.#end.state !== "corrupt") {',
        replacement: "if (segment.number > 0) {",
      },
    ],
    expects: ["M2", "A1", "A2", "C3"],
    revealedBy: DISK_DAMAGE,
  },
];
