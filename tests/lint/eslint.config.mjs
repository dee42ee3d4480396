// run.py copies this file next to the packages that it imports.
import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { files: ["net/http/console/**"], languageOptions: { globals: globals.browser } },
  { ignores: ["net/http/console/**"], languageOptions: { globals: globals.node } },
];
