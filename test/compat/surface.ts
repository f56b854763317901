/**
 * Lists what a built package promises, as one fact per line. Members, parameters and the cases of a
 * union are separate facts, so an addition changes no other line.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { exported, exportedNames, local, moduleAt, type Place } from "../release/exported-types.ts";

/** A node of the syntax tree. Each case below knows its own fields. */
// oxlint-disable-next-line typescript/no-explicit-any
type Syntax = any;

const sources = new Map<string, string>();

function textOf(file: string, { start, end }: Syntax): string {
  if (!sources.has(file)) sources.set(file, readFileSync(file, "utf8"));
  const text = sources.get(file)!.slice(start, end);
  return text.replaceAll(/\/\*[^]*?\*\/|import\("[^"]*"\)\./gu, "").replaceAll(/\s+/gu, " ");
}

function* declarationFacts({ file, name }: Place, path: string): Generator<string> {
  for (const statement of moduleAt(file).declarations.get(name)! as Syntax[]) {
    const declared = statement.declaration ?? statement;
    const generics: Syntax[] = declared.typeParameters?.params ?? [];
    for (const [index, each] of generics.entries()) yield `${path}<${index}>: ${textOf(file, each)}`;
    if (declared.type === "TSDeclareFunction") yield* signatureFacts(file, declared, path);
    else if (declared.type === "TSTypeAliasDeclaration") yield* typeFacts(file, declared.typeAnnotation, path);
    else if (declared.type === "VariableDeclaration") {
      const type = declared.declarations[0].id.typeAnnotation?.typeAnnotation;
      if (type !== undefined) yield* typeFacts(file, type, path);
    } else {
      // A member may move to or from a base interface.
      for (const base of declared.extends ?? []) {
        const place = base.typeArguments ? null : local({ file, name: base.expression.name });
        if (place === null) yield `${path} extends ${textOf(file, base)}`;
        else yield* declarationFacts(place, path);
      }
      yield* memberFacts(file, declared.body.body, path);
    }
  }
}

function* memberFacts(file: string, members: readonly Syntax[], path: string): Generator<string> {
  for (const member of members) {
    if (member.key?.type === "PrivateIdentifier" || member.accessibility === "private") continue;
    const at = member.key ? `${path}.${textOf(file, member.key)}${member.optional ? "?" : ""}` : `${path}[]`;
    const signature = member.value ?? member;
    // To a program, a getter with a setter is a plain property.
    const isAccessor = (other: Syntax, kind: string) => other.kind === kind && other.key.name === member.key?.name;
    if (member.kind === "get" && members.some((other) => isAccessor(other, "set"))) continue;
    if (member.kind === "set") yield* typeFacts(file, signature.params[0].typeAnnotation.typeAnnotation, at);
    else if (signature.params !== undefined) yield* signatureFacts(file, signature, at);
    else yield* typeFacts(file, member.typeAnnotation?.typeAnnotation, at);
  }
}

function* signatureFacts(file: string, { params, returnType }: Syntax, path: string): Generator<string> {
  const required = params.filter((each: Syntax) => !each.optional && each.type !== "RestElement").length;
  if (returnType) yield* typeFacts(file, returnType.typeAnnotation, `${path}(${required} required)`);
  else yield `${path}(${required} required)`;
  for (const [index, each] of params.entries())
    yield* typeFacts(file, each.typeAnnotation?.typeAnnotation, `${path}(#${index})`);
}

function* typeFacts(file: string, type: Syntax, path: string): Generator<string> {
  switch (type?.type) {
    case undefined:
      return yield path;
    case "TSUnionType":
    case "TSIntersectionType":
      for (const each of type.types) yield* typeFacts(file, each, path);
      return;
    case "TSParenthesizedType":
      return yield* typeFacts(file, type.typeAnnotation, path);
    case "TSFunctionType":
      return yield* signatureFacts(file, type, path);
    case "TSIndexedAccessType": {
      // To a program, the type of a method is that of a function.
      const method = type.objectType.members?.find(
        (member: Syntax) => member.key?.name === type.indexType.literal?.value,
      );
      if (method?.params === undefined) break;
      return yield* signatureFacts(file, method, path);
    }
    case "TSTypeLiteral": {
      const kind = type.members.find((member: Syntax) => member.key?.name === "kind")?.typeAnnotation.typeAnnotation;
      return yield* memberFacts(
        file,
        type.members,
        kind?.type === "TSLiteralType" ? `${path}{${kind.literal.value}}` : path,
      );
    }
    case "TSTypeOperator": {
      // A constant list of names may grow, like a union.
      const names: Syntax[] = type.typeAnnotation.elementTypes ?? [];
      if (names.length === 0 || !names.every((each) => typeof each.literal?.value === "string")) break;
      for (const each of names) yield* typeFacts(file, each, `${path}[]`);
      return;
    }
    case "TSTypeReference":
      if (!type.typeArguments) break;
      for (const [index, each] of type.typeArguments.params.entries())
        yield* typeFacts(file, each, `${path}: ${textOf(file, type.typeName)}<${index}>`);
      return;
    default:
  }
  yield `${path}: ${textOf(file, type)}`;
}

/** `entry` is the part of the specifier after the name of the package. */
function* listExports(root: string): Generator<{ entry: string; name: string; place: Place | null }> {
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  for (const [path, target] of Object.entries<Syntax>(exports)) {
    if (typeof target === "string") continue;
    const file = join(root, target.default.replace(/\.js$/u, ".d.ts"));
    for (const name of exportedNames(file)) yield { entry: path.slice(1), name, place: exported({ file, name }) };
  }
}

/** Returns the names that each entry exports, and the types behind them. */
export function exportFacts(root: string): Set<string> {
  const facts = new Set<string>();
  for (const { entry, name, place } of listExports(root)) {
    facts.add(`import quorate${entry} ${name}`);
    if (place !== null) for (const fact of declarationFacts(place, name)) facts.add(`type ${fact}`);
  }
  return facts;
}

/** Returns the exported interfaces and type aliases, each with the number of its required type parameters. */
export function exportedTypes(root: string): { entry: string; name: string; parameters: number }[] {
  return [...listExports(root)].flatMap(({ entry, name, place }) => {
    const statements: readonly Syntax[] = place === null ? [] : moduleAt(place.file).declarations.get(place.name)!;
    const declared = statements
      .map((statement) => statement.declaration ?? statement)
      .find(({ type }) => type === "TSInterfaceDeclaration" || type === "TSTypeAliasDeclaration");
    if (declared === undefined) return [];
    const generics: Syntax[] = declared.typeParameters?.params ?? [];
    return { entry, name, parameters: generics.filter((each) => !each.default).length };
  });
}

/** Returns each command, its arguments, and its flags with their short forms and variables. */
export function commandFacts(command: Command, parent = "command"): string[] {
  const path = `${parent} ${command.name()}`;
  return [
    `${path} (${command.registeredArguments.filter(({ required }) => required).length} required)`,
    ...command.options.flatMap(({ short, long, envVar, required }) =>
      [short, long, envVar]
        .filter((name) => name !== undefined)
        .map((name) => `${path} ${name}${required ? " VALUE" : ""}`),
    ),
    ...command.commands.flatMap((each) => commandFacts(each, path)),
  ];
}
