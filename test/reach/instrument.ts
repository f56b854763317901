import { parseSync, Visitor } from "oxc-parser";

export interface SourceFunction {
  readonly line: number;
  /** Empty for an anonymous function. */
  readonly name: string;
}

/**
 * Makes each function of a file set its element of the global array `ran`. The first function gets the index
 * `firstIndex`.
 */
export function instrument(
  file: string,
  source: string,
  firstIndex: number,
): { code: string; functions: SourceFunction[] } {
  const functions: SourceFunction[] = [];
  const insertions: [position: number, text: string][] = [];
  const names = new Map<unknown, string>();
  const name = (key, value): void => void names.set(value, source.slice(key.start, key.end).split(":")[0]!);
  const mark = (node): void => {
    const { id, body, start } = node;
    if (body === null) return;
    const statement = `globalThis.ran[${firstIndex + functions.length}] = 1`;
    functions.push({ line: source.slice(0, start).split("\n").length, name: id?.name ?? names.get(node) ?? "" });
    if (body.type === "BlockStatement") insertions.push([body.start + 1, `${statement};`]);
    else insertions.push([body.start, `(${statement}, `], [body.end, ")"]);
  };
  new Visitor({
    MethodDefinition: ({ key, value }) => name(key, value),
    PropertyDefinition: ({ key, value }) => name(key, value),
    Property: ({ key, value }) => name(key, value),
    VariableDeclarator: ({ id, init }) => name(id, init),
    FunctionDeclaration: mark,
    FunctionExpression: mark,
    ArrowFunctionExpression: mark,
  }).visit(parseSync(file, source).program);
  let code = source;
  for (const [position, text] of insertions.sort(([one], [other]) => other - one))
    code = code.slice(0, position) + text + code.slice(position);
  return { code, functions };
}
