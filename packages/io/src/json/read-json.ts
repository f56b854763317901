import { type Node, type ParseError, parseTree, printParseErrorCode } from "jsonc-parser";
import * as v from "valibot";

import type { QuorateError } from "@quorate/base";

import { inputError } from "../text-input.ts";
import type { Schema } from "./schemas.ts";
import { normalName, Numeral } from "./values.ts";

/** A JSON text, and where it comes from. */
export interface JsonSource {
  readonly file: string;
  readonly text: string;
  /** The line of the file on which the text begins. The default is 1. */
  readonly line?: number;
  /** Refuses comments, in a file that a command rewrites without them. */
  readonly isRewritten?: boolean;
  /** A field of the outermost object that has a user's own data. The schema gets its JSON text. */
  readonly verbatimField?: string;
  /** Whether `userId` and `user_id` are two fields, as in a user's own data. */
  readonly hasExactNames?: boolean;
}

const SYNTAX_FAULTS: Readonly<Record<string, string>> = {
  InvalidSymbol: 'unexpected characters; names and text need straight double quotes (")',
  InvalidEscapeCharacter: "a backslash in a string must be doubled",
  InvalidCharacter: "a control character in a string must be escaped",
  InvalidCommentToken: "this file cannot have comments, because commands rewrite it",
  EndOfFileExpected: "more text follows the first value",
};

/**
 * Parses JSON, with comments and trailing commas, and checks it against a schema. Syntax errors
 * quote nothing from the text, which may be secret.
 *
 * @throws QuorateError `BAD_OPTION`, with the file, the line and the field.
 */
export function readJson<T>(source: JsonSource, schema: Schema<T>): T {
  const { root, value } = parse(source);
  const result = v.safeParse(schema, value, { abortEarly: true });
  if (result.success) return result.output;
  const [{ path = [], message }] = result.issues;
  const keys = path.map(({ key }) => key as string | number);
  const field = keys.map((key) => (typeof key === "number" ? `[${key}]` : `.${key}`)).join("");
  throw errorAt(source, nearestNode(root, keys).offset, message, field === "" ? "" : `"${field.replace(/^\./, "")}"`);
}

function parse(source: JsonSource): { readonly root: Node; readonly value: unknown } {
  const errors: ParseError[] = [];
  try {
    const root = parseTree(source.text, errors, {
      allowTrailingComma: true,
      disallowComments: source.isRewritten === true,
    });
    if (source.text.trim() === "") throw errorAt(source, 0, "it is empty, but must have JSON");
    const [error] = errors;
    if (error === undefined) return { root: root!, value: valueOf(root!, source) };
    const name = printParseErrorCode(error.error);
    const why = SYNTAX_FAULTS[name] ?? name.replace(/\B[A-Z]/g, " $&").toLowerCase();
    const column = error.offset - source.text.slice(0, error.offset).lastIndexOf("\n");
    throw errorAt(source, error.offset, `not valid JSON at column ${column}: ${why}`);
  } catch (error) {
    throw error instanceof RangeError ? errorAt(source, 0, "the JSON is nested too deeply") : error;
  }
}

function valueOf(node: Node, source: JsonSource): unknown {
  const { type, offset, length, children = [] } = node;
  if (type === "number") return new Numeral(source.text.slice(offset, offset + length));
  if (type === "array") return children.map((child) => valueOf(child, source));
  if (type !== "object") return node.value;
  const object = Object.create(null) as Record<string, unknown>;
  const names = new Set<string>();
  for (const property of children) {
    const [{ value: name }, value] = property.children as [{ readonly value: string }, Node];
    // `JSON.parse` would keep the last of the two, and ignore the other.
    if (source.hasExactNames === true ? name in object : names.has(normalName(name))) {
      throw errorAt(source, property.offset, "this field is there twice", JSON.stringify(name));
    }
    names.add(normalName(name));
    const isVerbatim = node.parent === undefined && normalName(name) === source.verbatimField;
    object[name] = isVerbatim ? source.text.slice(value.offset, value.offset + value.length) : valueOf(value, source);
  }
  return object;
}

/** Returns the node at a path, or the last one on the way if a field is missing. */
function nearestNode(node: Node, [key, ...rest]: readonly (string | number)[]): Node {
  if (key === undefined) return node;
  const isNamed = (property: Node): boolean =>
    normalName(String(property.children?.[0]?.value)) === normalName(`${key}`);
  const child = typeof key === "number" ? node.children?.[key] : node.children?.find(isNamed)?.children?.[1];
  return child === undefined ? node : nearestNode(child, rest);
}

function errorAt({ file, text, line = 1 }: JsonSource, offset: number, why: string, field?: string): QuorateError {
  return inputError(file, line + text.slice(0, offset).split("\n").length - 1, why, field);
}
