import { parseSync, type Program, Visitor } from "oxc-parser";

const SHARED_CHUNK = /(?:^|[\\/])chunk-\w+\.js$/u;

/**
 * Turns the imports of shared chunks, and the exports of a shared chunk, into plain CommonJS values.
 * esbuild would keep them live with two getters per use, through which V8 inlines no call. Copies
 * are equivalent, because chunks import each other without cycles.
 *
 * @param text - an ES module that esbuild has made.
 * @throws Error if the chunk assigns to a variable that it exports.
 */
export function linkChunks(path: string, text: string): string {
  const { program } = parseSync(path, text, { sourceType: "module" });
  const source = ({ start, end }: { start: number; end: number }): string => text.slice(start, end);
  let linked = "";
  let position = 0;
  for (const node of program.body) {
    let statement: string;
    if (node.type === "ImportDeclaration" && SHARED_CHUNK.test(node.source.value)) {
      const names = node.specifiers.map((each) =>
        each.type === "ImportSpecifier" ? `${source(each.imported)}: ${each.local.name}` : `...${each.local.name}`,
      );
      statement = `const { ${names.join(", ")} } = require(${source(node.source)});`;
    } else if (node.type === "ExportNamedDeclaration" && SHARED_CHUNK.test(path)) {
      refuseAssignments(program, new Set(node.specifiers.map(({ local }) => source(local))));
      const names = node.specifiers.map(({ exported, local }) => `${source(exported)}: ${source(local)}`);
      statement = `module.exports = { ${names.join(", ")} };`;
    } else continue;
    linked += text.slice(position, node.start) + statement;
    position = node.end;
  }
  return linked + text.slice(position);
}

/** esbuild gives no inner variable the name of a top-level one, so names are enough. */
function refuseAssignments(program: Program, exported: ReadonlySet<string>): void {
  const check = (target: { readonly type: string; readonly name?: string }): void => {
    if (target.type === "Identifier" && exported.has(target.name!))
      throw new Error(`"${target.name}" is exported and changes, which other chunks would miss. Export a function`);
  };
  new Visitor({
    AssignmentExpression: ({ left }) => check(left),
    UpdateExpression: ({ argument }) => check(argument),
  }).visit(program);
}
