import { once } from "node:events";

import { escapeControls, replaceFile } from "@quorate/io";

const BATCH_CHARACTERS = 64 * 1024;

/** Writes lines to a new file, which appears only if all are written, or to standard output if `file` is `-`. */
export async function writeLines(file: string, lines: AsyncIterable<string>): Promise<void> {
  if (file !== "-")
    return replaceFile(file, (handle) => writeBatches(lines, (batch) => handle.writeFile(textOf(batch))), {
      mustBeNew: true,
    });
  const { stdout } = process;
  await writeBatches(lines, async (batch) => {
    if (!stdout.write(textOf(stdout.isTTY ? batch.map(escapeControls) : batch))) await once(stdout, "drain");
  });
}

async function writeBatches(
  lines: AsyncIterable<string>,
  write: (batch: readonly string[]) => Promise<void>,
): Promise<void> {
  let [batch, characters] = [[] as string[], 0];
  for await (const line of lines) {
    batch.push(line);
    characters += line.length;
    if (characters < BATCH_CHARACTERS) continue;
    await write(batch);
    [batch, characters] = [[], 0];
  }
  if (batch.length > 0) await write(batch);
}

function textOf(batch: readonly string[]): string {
  return `${batch.join("\n")}\n`;
}
