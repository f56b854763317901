/** Reads the `import` and `export` statements of an ES module, and lists the edits that remove them. */
import type { AnyNode, ExportDefaultDeclaration, ExportNamedDeclaration, Identifier, Literal, Program } from "acorn";
import type { Edit } from "./edits.ts";

const DEFAULT = "$quorateDefault";

export interface Imported {
  readonly specifier: string;
  /** Null for the namespace. */
  readonly name: string | null;
}

export interface Links {
  /** In the order of evaluation. */
  readonly specifiers: ReadonlySet<string>;
  /** By local variable. */
  readonly imports: ReadonlyMap<string, Imported>;
  /** By exported name: a local variable, or an export of another module. */
  readonly exports: ReadonlyMap<string, string | Imported>;
  /** The specifiers of `export * from`. */
  readonly stars: readonly string[];
}

export class Declarations implements Links {
  readonly specifiers: Set<string> = new Set();
  readonly imports: Map<string, Imported> = new Map();
  readonly exports: Map<string, string | Imported> = new Map();
  readonly stars: string[] = [];
  readonly edits: Edit[] = [];

  /** @param variables - all declarations of top-level variables. */
  constructor(program: Program, variables: readonly Identifier[]) {
    for (const node of program.body) {
      if (node.type === "ExportDefaultDeclaration") this.#readDefault(node);
      else if (node.type === "ExportNamedDeclaration") this.#readNamed(node, variables);
      else if (node.type === "ExportAllDeclaration") {
        const specifier = this.#request(node.source);
        if (node.exported) this.exports.set(nameOf(node.exported), { specifier, name: null });
        else this.stars.push(specifier);
        this.#remove(node);
      } else if (node.type === "ImportDeclaration") {
        const specifier = this.#request(node.source);
        for (const each of node.specifiers) {
          const name = each.type === "ImportSpecifier" ? nameOf(each.imported) : "default";
          this.imports.set(each.local.name, {
            specifier,
            name: each.type === "ImportNamespaceSpecifier" ? null : name,
          });
        }
        this.#remove(node);
      }
    }
    for (const [name, local] of this.exports)
      if (typeof local === "string") this.exports.set(name, this.imports.get(local) ?? local);
  }

  #readNamed(node: ExportNamedDeclaration, variables: readonly Identifier[]): void {
    const specifier = node.source ? this.#request(node.source) : null;
    for (const { local, exported } of node.specifiers)
      this.exports.set(nameOf(exported), specifier === null ? nameOf(local) : { specifier, name: nameOf(local) });
    for (const { name, start } of variables) if (start > node.start && start < node.end) this.exports.set(name, name);
    this.#remove(node, node.declaration?.start);
  }

  #readDefault(node: ExportDefaultDeclaration): void {
    const { start, end, declaration } = node;
    const isDeclaration = declaration.type === "FunctionDeclaration" || declaration.type === "ClassDeclaration";
    const name = isDeclaration ? declaration.id?.name : undefined;
    this.exports.set("default", name ?? DEFAULT);
    if (name !== undefined) this.#remove(node, declaration.start);
    else if (declaration.type === "FunctionDeclaration") {
      // It stays a declaration, because a cycle may call it before its module has run.
      const { async, generator, params, body } = declaration;
      const naming = `;({}).constructor.defineProperty(${DEFAULT}, "name", { value: "default" });`;
      const head = `${async ? "async " : ""}function${generator ? "*" : ""} ${DEFAULT}${params.length > 0 ? "(" : "()"}`;
      this.edits.push({ start, end: (params[0] ?? body).start, text: naming + head });
    } else {
      // The property gives an anonymous function or class its name.
      this.edits.push({ start, end: declaration.start, text: `;const ${DEFAULT} = { default: ` });
      this.edits.push({ start: declaration.end, end, text: " }.default;" });
    }
  }

  #request(source: Literal): string {
    this.specifiers.add(nameOf(source));
    return nameOf(source);
  }

  /** The semicolon keeps the statements around it apart. */
  #remove(node: AnyNode, end: number = node.end): void {
    this.edits.push({ start: node.start, end, text: ";" });
  }
}

function nameOf(node: Identifier | Literal): string {
  return node.type === "Identifier" ? node.name : String(node.value);
}
