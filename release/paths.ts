import nativePath, { type PlatformPath } from "node:path";

/** Returns the path of the declarations that `tsc -b` made for a source file. */
export function declarationsOf(source: string, { sep }: PlatformPath = nativePath): string {
  const parts = source.split(sep);
  // The last `src`, because the repository itself may be in a folder of that name.
  parts[parts.lastIndexOf("src")] = "dist";
  return parts.join(sep).replace(/\.ts$/u, ".d.ts");
}

/** Returns where a declaration file of the repository `root` goes in `dist/types`. */
export function copyOf(root: string, file: string, path: PlatformPath = nativePath): string {
  const parts = path.relative(root, file).split(path.sep);
  return path.join(
    root,
    "dist",
    "types",
    ...parts.filter((part, index) => part !== (index === 0 ? "packages" : "dist")),
  );
}

/** Returns how the declarations at `from` import those at `to`. */
export function specifierOf(from: string, to: string, path: PlatformPath = nativePath): string {
  const relative = path
    .relative(path.dirname(from), to)
    .replaceAll(path.sep, "/")
    .replace(/\.d\.ts$/u, ".js");
  return relative.startsWith(".") ? relative : `./${relative}`;
}
