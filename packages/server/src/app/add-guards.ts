import { ASYNC_GUARD } from "@quorate/app";
import { type AnyNode, type Function as FunctionNode, type MemberExpression, type Node, parse } from "acorn";
import { ancestor } from "acorn-walk";
import { LOCAL_GUARD, LOOP_GUARD } from "./load-code.ts";

interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

const LOCAL_MEMBER =
  /^(?:[gs]et(?:FullYear|Year|Month|Date|Day|Hours|Minutes|TimezoneOffset)|to(?:Date|Time)String|toLocale\w+|localeCompare)$/u;

/**
 * Lets each loop and function count itself, and each async function throw: its rest would run outside of any step. So
 * do the members that depend on where a node is. Every statement stays in its line.
 */
export function addGuards(code: string): string {
  const edits: Edit[] = [];
  /** The walk visits inner nodes first, so an opening goes before the others at its place, and a closing after them. */
  const wrap = (
    { start, end }: Pick<Node, "start" | "end">,
    before: string,
    after: string,
    path: readonly AnyNode[],
  ): void => {
    if (path.some((node) => "async" in node && node.async)) return;
    edits.unshift({ start, end: start, text: before });
    edits.push({ start: end, end, text: after });
  };
  const guardLoop = ({ body }: { readonly body: Node }, _: unknown, path: readonly AnyNode[]): void =>
    wrap(body, `{${LOOP_GUARD}();`, "}", path);
  const guardCall = ({ body }: FunctionNode, path: readonly AnyNode[]): void => {
    if (body.type !== "BlockStatement") return wrap(body, `(${LOOP_GUARD}(),`, ")", path);
    wrap({ start: body.start + 1, end: body.start + 1 }, `${LOOP_GUARD}();`, "", path);
  };
  const guardMember = ({ object, property }: MemberExpression, _: unknown, path: readonly AnyNode[]): void => {
    const isLocal =
      property.type === "Identifier" && code[property.start - 1] === "." && LOCAL_MEMBER.test(property.name);
    // A call around the start of an optional chain would end its short circuit.
    if (isLocal && object.type !== "Super" && !code.slice(object.start, object.end).includes("?."))
      wrap(object, `(${LOCAL_GUARD}((`, `),"${property.name}"))`, path);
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
  ancestor(parse(code, { ecmaVersion: "latest", allowReturnOutsideFunction: true }), {
    ForStatement: guardLoop,
    ForInStatement: guardLoop,
    ForOfStatement: guardLoop,
    WhileStatement: guardLoop,
    DoWhileStatement: guardLoop,
    Function: (node, _, path) => (node.async ? guardAsync(node, node) : guardCall(node, path)),
    MemberExpression: guardMember,
    Property: (node) => (node.method ? guardMethod(node) : undefined),
    MethodDefinition: guardMethod,
  });
  let [guarded, position] = ["", 0];
  for (const { start, end, text } of edits.sort((one, other) => one.start - other.start || one.end - other.end)) {
    // This edit is inside a body that was replaced.
    if (start < position) continue;
    guarded += code.slice(position, start) + text;
    position = end;
  }
  return guarded + code.slice(position);
}
