// Programs that import the store from here keep working. New ones import it from "quorate/sqlite".
export { sqliteStore } from "quorate/sqlite";
