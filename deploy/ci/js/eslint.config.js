import js from '@eslint/js'

// tsc reports undefined names, and it knows the browser's globals.
export default [js.configs.recommended, {rules: {'no-undef': 'off'}}]
