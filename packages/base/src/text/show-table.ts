/** An entry of its own, so that only the programs that print tables load its library. */
import stringWidth from "fast-string-width";

/**
 * Returns the rows as lines whose columns are aligned in a terminal, where CJK characters and emoji are twice as wide.
 * `align` has `l` or `r` for each column, and is `l` by default.
 */
export function showTable(rows: readonly (readonly (string | number)[])[], align: readonly ("l" | "r")[] = []): string {
  const measured = rows.map((row) => row.map(String).map((text) => ({ text, width: stringWidth(text) })));
  const columnWidths: number[] = [];
  for (const row of measured)
    for (const [column, { width }] of row.entries()) columnWidths[column] = Math.max(columnWidths[column] ?? 0, width);
  const lines = measured.map((row) => {
    const cells = row.map(({ text, width }, column) => {
      const padding = " ".repeat(columnWidths[column]! - width);
      return align[column] === "r" ? padding + text : text + padding;
    });
    return cells.join("  ").trimEnd();
  });
  return lines.join("\n");
}
