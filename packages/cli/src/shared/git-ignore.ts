import { existsSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";

import { QuorateError, reasonOf } from "@quorate/base";
import { readTextFile } from "@quorate/io";

/** Adds the patterns that the `.gitignore` of `folder` lacks. The folder may become part of a repository only later. */
export async function ignoreInGit(folder: string, patterns: readonly string[]): Promise<void> {
  const file = join(folder, ".gitignore");
  const text = existsSync(file) ? readTextFile(file) : "";
  const present = text.split("\n").map((line) => line.trim());
  const missing = patterns.filter((pattern) => !present.includes(pattern));
  if (missing.length === 0) return;
  const lineBreak = text === "" || text.endsWith("\n") ? "" : "\n";
  await appendFile(file, `${lineBreak}${missing.join("\n")}\n`).catch((cause: unknown) => {
    const message = `${file} cannot be written: ${reasonOf(cause)}. Make it writable, or add these lines to it: ${missing.join(" ")}`;
    throw new QuorateError("NOT_WRITABLE", message, { outcome: "not-applied", detail: { file }, cause });
  });
}
