// A plugin of TypeDoc: the reference leaves out the names that only old programs should use.
import { Converter, TypeScript } from "typedoc";

/** @param {import("typedoc").Application} app */
export function load(app) {
  app.converter.on(
    Converter.EVENT_RESOLVE_END,
    ({ project, programs: [program] }) => {
      for (const reflection of Object.values(project.reflections))
        if (reflection.isDeprecated()) project.removeReflection(reflection);
      // TypeDoc reads the comment of a declaration, but a name may be deprecated where it is exported.
      const checker = program.getTypeChecker();
      for (const file of program.getRootFileNames().map((name) => program.getSourceFile(name))) {
        const module = project.getChildByName([/@module (\S+)/u.exec(file.text)[1]]);
        for (const { name, declarations } of checker.getExportsOfModule(checker.getSymbolAtLocation(file))) {
          const isDeprecated = declarations.every((each) => TypeScript.getJSDocDeprecatedTag(each) !== undefined);
          for (const child of isDeprecated ? module.children.filter((each) => each.name === name) : [])
            project.removeReflection(child);
        }
      }
    },
    1_000,
  );
}
