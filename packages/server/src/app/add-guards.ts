import { ASYNC_GUARD } from "@quorate/app";
import { type Function as FunctionNode, type Node, parse } from "acorn";
import { simple } from "acorn-walk";
import { LOOP_GUARD } from "./load-code.ts";

interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/**
 * Lets each loop count its iterations, and each async function throw: its rest would run outside of any step. Every
 * statement stays in its line.
 */
export function addGuards(code: string): string {
  const edits: Edit[] = [];
  const insert = (at: number, text: string): void => void edits.push({ start: at, end: at, text });
  const guardLoop = ({ body }: { readonly body: Node }): void => {
    insert(body.start, `{${LOOP_GUARD}();`);
    insert(body.end, "}");
  };
  /** `holder` has the keyword: the function itself, or the property or method whose value it is. */
  const guardAsync = (holder: Node, { async, body }: FunctionNode): void => {
    const keyword = /^(?:static\s+)?async\b/u.exec(code.slice(holder.start, body.start));
    if (!async || keyword === null) return;
    const end = holder.start + keyword[0].length;
    const breaks = code.slice(body.start, body.end).replaceAll(/[^\n]/gu, "");
    // The body of an arrow function may be in parentheses.
    const text = body.type === "BlockStatement" ? `{${ASYNC_GUARD}();${breaks}}` : `${ASYNC_GUARD}()${breaks}`;
    edits.push({ start: end - "async".length, end, text: "" }, { start: body.start, end: body.end, text });
  };
  const guardMethod = (method: Node & { readonly value: Node }): void => {
    if (method.value.type === "FunctionExpression") guardAsync(method, method.value as FunctionNode);
  };
  simple(parse(code, { ecmaVersion: "latest", allowReturnOutsideFunction: true }), {
    ForStatement: guardLoop,
    ForInStatement: guardLoop,
    ForOfStatement: guardLoop,
    WhileStatement: guardLoop,
    DoWhileStatement: guardLoop,
    Function: (node) => guardAsync(node, node),
    Property: (node) => (node.method ? guardMethod(node) : undefined),
    MethodDefinition: guardMethod,
  });
  let [guarded, position] = ["", 0];
  for (const { start, end, text } of edits.sort((one, other) => one.start - other.start || other.end - one.end)) {
    // This edit is inside a body that was replaced.
    if (start < position) continue;
    guarded += code.slice(position, start) + text;
    position = end;
  }
  return guarded + code.slice(position);
}
