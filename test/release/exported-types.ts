/** Finds types that appear in what the entries of the package export, but that no entry exports. */
import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parseSync, type Program, Visitor } from "oxc-parser";

/** One declaration: the file it is in, and its name there. */
export interface Place {
  readonly file: string;
  readonly name: string;
}

interface Module {
  readonly program: Program;
  /** Local name → where an import leads; null for a library. */
  readonly imports: ReadonlyMap<string, Place | null>;
  /** Exported name → a local name, or a name of another module. */
  readonly exports: ReadonlyMap<string, Place>;
  /** Modules of `export *`. */
  readonly stars: readonly string[];
  /** Local name → the statement that declares it. */
  readonly declarations: ReadonlyMap<string, readonly { readonly start: number; readonly end: number }[]>;
}

const modules = new Map<string, Module>();

export function moduleAt(file: string): Module {
  const known = modules.get(file);
  if (known !== undefined) return known;
  const { program, module } = parseSync(file, readFileSync(file, "utf8"));
  const target = (specifier: string): string | null =>
    specifier.startsWith(".") ? resolve(dirname(file), specifier.replace(/\.js$/u, ".d.ts")) : null;
  const imports = new Map<string, Place | null>();
  for (const { moduleRequest, entries } of module.staticImports) {
    const from = target(moduleRequest.value);
    for (const { importName, localName } of entries) {
      imports.set(localName.value, from === null ? null : { file: from, name: importName.name ?? "default" });
    }
  }
  const exports = new Map<string, Place>();
  const stars: string[] = [];
  for (const { moduleRequest, exportName, importName, localName } of module.staticExports.flatMap(
    (one) => one.entries,
  )) {
    const from = moduleRequest === null ? file : target(moduleRequest.value);
    if (from === null) continue;
    if (exportName.name === null) stars.push(from);
    else exports.set(exportName.name, { file: from, name: (importName.name ?? localName.name)! });
  }
  const declarations = new Map<string, { start: number; end: number }[]>();
  for (const statement of program.body) {
    const declared = "declaration" in statement && statement.declaration !== null ? statement.declaration : statement;
    const ids =
      declared.type === "VariableDeclaration"
        ? declared.declarations.map(({ id }) => id)
        : "id" in declared
          ? [declared.id]
          : [];
    for (const id of ids) {
      if (id?.type !== "Identifier") continue;
      declarations.set(id.name, [...(declarations.get(id.name) ?? []), statement]);
    }
  }
  const made = { program, imports, exports, stars, declarations };
  modules.set(file, made);
  return made;
}

/**
 * Where a name that a module exports is declared; null if it does not export it, or a library does.
 */
export function exported({ file, name }: Place): Place | null {
  const { exports, stars } = moduleAt(file);
  const found = exports.get(name);
  if (found !== undefined) return found.file === file ? local(found) : exported(found);
  return stars.map((star) => exported({ file: star, name })).find((place) => place !== null) ?? null;
}

/**
 * Where a name that is used in a module is declared; null for a global, a type parameter, or a
 * library's.
 */
export function local({ file, name }: Place): Place | null {
  const { imports, declarations } = moduleAt(file);
  const imported = imports.get(name);
  if (imported !== undefined) return imported === null ? null : exported(imported);
  return declarations.has(name) ? { file, name } : null;
}

export function exportedNames(file: string): string[] {
  const { exports, stars } = moduleAt(file);
  return [...exports.keys(), ...stars.flatMap(exportedNames)];
}

/**
 * Returns the types that no entry exports, each as `Type, used by Exported`. `entries` are the
 * paths of the entries' declarations.
 */
export function missingTypes(entries: readonly string[]): string[] {
  const key = ({ file, name }: Place): string => `${file}#${name}`;
  const places = entries
    .flatMap((file) => exportedNames(file).map((name) => exported({ file, name })))
    .filter((place) => place !== null);
  const known = new Set(places.map(key));
  const missing = new Set<string>();
  for (const { file, name } of places) {
    const { program, declarations } = moduleAt(file);
    const within = declarations.get(name)!;
    const constructors: { readonly start: number; readonly end: number }[] = [];
    const use = (used: string, at: number): void => {
      const isAt = ({ start, end }: { readonly start: number; readonly end: number }): boolean =>
        at >= start && at < end;
      if (!within.some(isAt) || constructors.some(isAt)) return;
      const place = local({ file, name: used });
      if (place !== null && !known.has(key(place))) missing.add(`${used}, used by ${name}`);
    };
    new Visitor({
      // Users get instances from calls.
      MethodDefinition: (method) => {
        if (method.kind === "constructor") constructors.push(method);
      },
      TSTypeReference: ({ typeName, start }) => typeName.type === "Identifier" && use(typeName.name, start),
      TSInterfaceHeritage: ({ expression, start }) => expression.type === "Identifier" && use(expression.name, start),
    }).visit(program);
  }
  return [...missing].sort();
}
