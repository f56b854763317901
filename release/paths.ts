import nativePath from "node:path";

/** Returns the path of the declarations that `tsc -b` made for a source file. */
export function declarationsOf(source: string, { sep }: { readonly sep: string } = nativePath): string {
  const parts = source.split(sep);
  // The last `src`, because the repository itself may be in a folder of that name.
  parts[parts.lastIndexOf("src")] = "dist";
  return parts.join(sep).replace(/\.ts$/u, ".d.ts");
}
