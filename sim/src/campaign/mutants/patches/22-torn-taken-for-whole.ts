import type { Mutant } from "../mutant.ts";
import { MISDIRECTED_WRITES, POWER_LOSSES, DISK_DAMAGE } from "../../faults/fault-effects.ts";

export const tornTakenForWhole: readonly Mutant[] = [
  {
    id: "22a",
    what: "Checksums cover the headers of records but not their content, so a torn write counts as complete.",
    patches: [
      {
        file: "packages/log/src/wal/record-codec.ts",
        anchor:
          "  if (view.getUint32(at + RECORD_PAYLOAD_CHECKSUM_AT, true) !== xxh32(segment, from, from + length)) return damaged;\n",
        replacement: "",
      },
      {
        file: "packages/log/src/wal/unit-reader.ts",
        anchor: "damage: directoryAt === 0 ? [offset] : [] };",
        replacement: "damage: [] };",
      },
    ],
    expects: ["M1", "A4", "D3"],
    // Without the checksum, damaged payloads count as intact too.
    revealedBy: [...POWER_LOSSES, ...DISK_DAMAGE],
  },
  {
    id: "22b",
    what: "Checksums do not cover the position of a write, so a misdirected write hides the one that it has overwritten.",
    originalBug:
      "checksums that only lack the position: Quorate also recognizes a misdirected write by its number, so this patch disables that check too",
    patches: [
      {
        file: "packages/log/src/wal/format.ts",
        anchor: "  setUint64(view, 8, segment);\n",
        replacement: "  setUint64(view, 8, 0 * segment);\n",
      },
      {
        file: "packages/log/src/wal/format.ts",
        anchor: "  return crc32c(offsetBytes, key.checksum);\n",
        replacement: "  return crc32c(offsetBytes.fill(0), key.checksum);\n",
      },
      {
        file: "packages/log/src/wal/recovery.ts",
        anchor: "        if (previousUnit !== null && unit.header.unit <= previousUnit.header.unit) continue;\n",
        replacement: `        const isWhere = unit.offset === cursor && cursor > FIRST_UNIT_OFFSET;
        const numbers = new Set([...this.#units.values()].flat().map(({ header }) => header.unit));
        let gone = 0;
        for (let number = (previousUnit?.header.unit ?? Infinity) + 1; number < unit.header.unit && !isWhere; number++)
          if (!numbers.has(number)) gone += 1;
`,
      },
      {
        file: "packages/log/src/wal/recovery.ts",
        anchor: "? unit.header.unit - previousUnit.header.unit - 1",
        replacement: "? gone",
      },
    ],
    expects: ["M2", "A4", "D3", "X2"],
    revealedBy: MISDIRECTED_WRITES,
  },
];
