import { testLibrary } from "./libraries.ts";

for (const library of ["drizzle", "redis"]) testLibrary(library, 2);
