import { parseSync, Visitor } from "oxc-parser";

export const FUNCTION_LINES_MAX = 70;

/** Returns the functions that are too long: one line of text for each. */
export function tooLong(file: string, source: string): string[] {
  if (source.split("\n").length <= FUNCTION_LINES_MAX) return [];
  const { program, errors } = parseSync(file, source);
  if (errors[0] !== undefined) throw new Error(`${file} does not parse: ${errors[0].message}`);
  const lineAt = (offset: number): number => source.slice(0, offset).split("\n").length;
  const found: string[] = [];
  const measure = ({ start, end }: { readonly start: number; readonly end: number }): void => {
    const lines = source.slice(start, end).split("\n").length;
    if (lines > FUNCTION_LINES_MAX) found.push(`${file}:${lineAt(start)}: a function of ${lines} lines`);
  };
  new Visitor({
    FunctionDeclaration: measure,
    FunctionExpression: measure,
    ArrowFunctionExpression: measure,
  }).visit(program);
  return found;
}
