// The lint rules of `.ci/languages`, which copies this file next to the installed tools.

import js from "@eslint/js";

export default [
  js.configs.recommended,
  {
    languageOptions: { globals: { process: "readonly" } },
    rules: {
      eqeqeq: "error",
      "max-len": ["error", { code: 100 }],
      "no-var": "error",
      "prefer-const": "error",
      // A replica must be deterministic.
      "no-restricted-globals": ["error", "Date"],
      "no-restricted-properties": ["error", { object: "Math", property: "random" }],
    },
  },
  { files: ["reports/**/*.js"], languageOptions: { sourceType: "script" } },
];
