/** Reads the declarations that `tsc -b` has made, in which types and signatures keep the form in which they were written. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Node, SyntaxKind } from "typescript/ast";
import * as is from "typescript/ast/is";
import { API, type Checker, SignatureKind, type Symbol, SymbolFlags } from "typescript/sync";
import { declarationsOf } from "../release/paths.ts";

/** One declaration, or one overload. */
export interface Declaration {
  readonly code: string;
  /** The doc comment with its tags, without the asterisks. */
  readonly comment: string;
  /** The named types in `code`. */
  readonly mentions: readonly Symbol[];
}

export interface Member {
  readonly name: string;
  readonly isMethod: boolean;
  readonly isOptional: boolean;
  /** The class or interface that declares the member. */
  readonly owner: Symbol | undefined;
  /** The `code` of a property is its type. */
  readonly declarations: readonly Declaration[];
}

export interface Item {
  readonly kind: "function" | "object" | "other";
  /** The `code` of an object is its head, such as `interface A<T> extends B`. */
  readonly declarations: readonly Declaration[];
  readonly members: readonly Member[];
}

interface Manifest {
  readonly exports: Readonly<Record<string, { readonly "quorate-source": string }>>;
}

/** Runs the compiler as a child process, until `close`. */
export class ApiReader {
  readonly #root: string;
  readonly #api: API;
  readonly #checker: Checker;
  readonly #exports = new Map<string, ReadonlyMap<string, Symbol>>();
  readonly #sourceOf: (file: string) => Node;

  constructor(root: string) {
    const config = join(root, "site/tsconfig.api.json");
    this.#root = root;
    this.#api = new API({ cwd: root });
    const { checker, program } = this.#api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config)!;
    this.#checker = checker;
    this.#sourceOf = (file) => program.getSourceFile(file)!;
  }

  close(): void {
    this.#api.close();
  }

  /** Returns the exports of an entry point, without the hidden ones. */
  exportsOf(entryPoint: string): ReadonlyMap<string, Symbol> {
    const known = this.#exports.get(entryPoint);
    if (known !== undefined) return known;
    const manifest = JSON.parse(readFileSync(join(this.#root, "package.json"), "utf8")) as Manifest;
    const source = manifest.exports[entryPoint.replace("quorate", ".")]!["quorate-source"];
    const file = declarationsOf(join(this.#root, source));
    const exported = this.#checker.getExportsOfModule(this.#checker.getSymbolAtLocation(this.#sourceOf(file))!);
    const current = exported.filter((each) => !isHidden(each) && !isHidden(this.#target(each)));
    const exports = new Map(current.map((each) => [each.name, this.#target(each)]));
    this.#exports.set(entryPoint, exports);
    return exports;
  }

  read(symbol: Symbol): Item {
    const nodes = nodesOf(symbol);
    const first = nodes[0]!;
    if (is.isInterfaceDeclaration(first) || is.isClassDeclaration(first)) {
      const head = [...(first.typeParameters ?? []), ...(first.heritageClauses ?? [])];
      const code = codeOf(first).slice(0, first.members.pos - first.getEnd() - 1);
      const declaration = { code, comment: commentOf(first), mentions: head.flatMap((each) => this.#mentions(each)) };
      return { kind: "object", declarations: [declaration], members: this.#members(symbol, first.members) };
    }
    if (is.isVariableDeclaration(first)) {
      const comment = commentOf(first.parent.parent);
      const [call] = this.#checker.getSignaturesOfType(this.#checker.getTypeOfSymbol(symbol)!, SignatureKind.Call);
      if (call === undefined) {
        const declaration = { ...this.#declaration(first), code: `const ${codeOf(first)}`, comment };
        return { kind: "other", declarations: [declaration], members: [] };
      }
      const declaration = { ...this.#declaration(call.declaration!.resolve()!), comment };
      return { kind: "function", declarations: [declaration], members: [] };
    }
    const declarations = nodes.filter(isShown).map((node) => this.#declaration(node));
    return { kind: is.isFunctionDeclaration(first) ? "function" : "other", declarations, members: [] };
  }

  /** Returns the constructor, the static members, and the own and inherited members of instances. */
  #members(symbol: Symbol, own: readonly Node[]): readonly Member[] {
    const constructors = own.filter((node) => is.isConstructorDeclaration(node) && isShown(node));
    const statics = symbol.flags & SymbolFlags.Class ? [...symbol.getExports().values()] : [];
    const properties = this.#checker.getPropertiesOfType(this.#checker.getDeclaredTypeOfSymbol(symbol));
    const members = [...statics, ...properties].flatMap((property): Member[] => {
      const nodes = nodesOf(property).filter((node) => isShown(node) && this.#isOurs(node));
      const first = nodes[0] as (Node & { readonly name: Node; readonly type?: Node }) | undefined;
      // A property with a private symbol or a tilde in its name exists only for the compiler.
      if (first === undefined || /^(?:"~|\[(?!Symbol\.))/u.test(first.name.getText())) return [];
      const isMethod = first.kind === SyntaxKind.MethodSignature || first.kind === SyntaxKind.MethodDeclaration;
      const declarations = isMethod
        ? nodes.map((node) => this.#declaration(node))
        : [{ ...this.#declaration(first.type ?? first), comment: commentOf(first) }];
      const isOptional = (property.flags & SymbolFlags.Optional) !== 0;
      return [{ name: first.name.getText(), isMethod, isOptional, owner: property.getParent(), declarations }];
    });
    if (constructors.length === 0) return members;
    const declarations = constructors.map((node) => this.#declaration(node));
    return [{ name: "constructor", isMethod: true, isOptional: false, owner: symbol, declarations }, ...members];
  }

  #declaration(node: Node): Declaration {
    return { code: codeOf(node), comment: commentOf(node), mentions: this.#mentions(node) };
  }

  #mentions(node: Node): Symbol[] {
    const found: Symbol[] = [];
    const visit = (child: Node): void => {
      if (is.isTypeReferenceNode(child)) found.push(this.#target(this.#checker.getSymbolAtLocation(child.typeName)!));
      if (is.isExpressionWithTypeArguments(child))
        found.push(this.#target(this.#checker.getSymbolAtLocation(child.expression)!));
      child.forEachChild(visit);
    };
    visit(node);
    return found.filter(
      (each) => !(each.flags & SymbolFlags.TypeParameter) && this.#isOurs(each.declarations[0]!) && !isHidden(each),
    );
  }

  #isOurs(declaration: Node | { readonly path: string }): boolean {
    const path = "path" in declaration ? declaration.path : declaration.getSourceFile().fileName;
    return !path.includes("/node_modules/");
  }

  #target(symbol: Symbol): Symbol {
    return symbol.flags & SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol;
  }
}

export function isFunctionWithExample(symbol: Symbol): boolean {
  return nodesOf(symbol).some((node) => is.isFunctionDeclaration(node) && commentOf(node).includes("@example"));
}

function nodesOf(symbol: Symbol): readonly Node[] {
  return symbol.declarations.map((handle) => handle.resolve()!);
}

function codeOf(node: Node): string {
  return node
    .getText()
    .replace(/^(?:export |declare |function )+/u, "")
    .replaceAll(/import\("[^"]*"\)\./gu, "");
}

function commentOf(node: Node): string {
  const comment = node.jsDoc?.at(-1)?.getFullText().trim().slice("/**".length, -"*/".length) ?? "";
  return comment.replaceAll(/^ *\* ?/gmu, "").trim();
}

function isShown(node: Node): boolean {
  const commented = is.isVariableDeclaration(node) ? node.parent.parent : node;
  return !commentOf(commented).includes("@hidden") && !/^(?:private |protected |#)/u.test(node.getText());
}

function isHidden(symbol: Symbol): boolean {
  return !nodesOf(symbol).some(isShown);
}
