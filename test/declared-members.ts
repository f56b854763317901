/** Lets a test check that it covers each member of an interface, also those that are added later. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseSync } from "oxc-parser";
import { ROOT } from "./runner/find.ts";

/** Returns the own members of the exported interface `name`. `file` is relative to `packages`. */
export function readMembers(file: string, name: string): { name: string; isMethod: boolean }[] {
  const { program } = parseSync(file, readFileSync(join(ROOT, "packages", file), "utf8"));
  const found = program.body
    .map((statement) => (statement.type === "ExportNamedDeclaration" ? statement.declaration : null))
    .find((declaration) => declaration?.type === "TSInterfaceDeclaration" && declaration.id.name === name);
  assert.ok(found?.type === "TSInterfaceDeclaration", `${file} has no interface ${name}`);
  return found.body.body.flatMap((member) =>
    "key" in member && member.key.type === "Identifier"
      ? [{ name: member.key.name, isMethod: member.type === "TSMethodSignature" }]
      : [],
  );
}
