// ESLint's recommended rules. The paths begin at the repository's root.
const { configs } = require('@eslint/js');
const globals = require('globals');

module.exports = [
  configs.recommended,
  { languageOptions: { globals: globals.browser } },
  { ignores: ['src/http/page/*'], languageOptions: { globals: globals.node } },
  // The scripts of the console share one global scope. tsc finds their undefined names.
  {
    files: ['src/http/page/*.js'],
    languageOptions: { sourceType: 'script' },
    rules: { 'no-undef': 'off', 'no-unused-vars': ['error', { vars: 'local' }] },
  },
];
