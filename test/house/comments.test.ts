import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const root = resolve(fileURLToPath(new URL("../..", import.meta.url)));

/** Names of other programs and specifications that comments mention. */
const FOREIGN_NAMES: ReadonlySet<string> = new Set(["F_FULLFSYNC", "MakeCallback", "SafeAt", "uv_dirent_type_t"]);

/** Matches the comments that begin a line. Others are too short to name anything. */
const COMMENTS = /^[ \t]*(?:\/\*\*[\s\S]*?\*\/|\/\/.*$)/gmu;

function namesIn(text: string): string[] {
  return text.match(/#?[\p{L}_$][\p{L}\p{N}_$]*/gu) ?? [];
}

/**
 * Returns the names in backticks that comments of `source` mention, but that do not exist: private
 * names that the file does not have, and other names with several words that are not in `known`.
 */
function missingNames(source: string, known: ReadonlySet<string>): string[] {
  const own = new Set(namesIn(source.replaceAll(COMMENTS, "")));
  const mentioned = (source.match(COMMENTS) ?? []).flatMap((comment) => comment.match(/(?<=`)#?[\w$]+(?=`)/gu) ?? []);
  return mentioned.filter((name) => {
    if (name.startsWith("#")) return !own.has(name);
    return /^[A-Za-z]+(?:_|[a-z][A-Z])/u.test(name) && !known.has(name) && !FOREIGN_NAMES.has(name);
  });
}

test("every name in a comment exists", () => {
  const sources = ["packages", "sim", "bench", "test"].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".ts") && !/(?:^|[/\\])(?:node_modules|dist)[/\\]/u.test(file))
      .map((file) => ({ file: `${folder}/${file}`, text: readFileSync(join(root, folder, file), "utf8") })),
  );
  const known = new Set(sources.flatMap(({ text }) => namesIn(text.replaceAll(COMMENTS, ""))));
  assert.deepEqual(
    sources.flatMap(({ file, text }) => missingNames(text, known).map((name) => `${file}: ${name}`)),
    [],
  );
});

test("a name that no longer exists is found", () => {
  const source = "/** Like `oldName`, `newName` and `word`. */\nclass A {\n  // See `#gone`.\n  #here = newName;\n}\n";
  assert.deepEqual(missingNames(source, new Set(["newName"])), ["oldName", "#gone"]);
});
