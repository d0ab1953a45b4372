// Writes a CommonJS copy of the published ES modules, for loaders that cannot `require` an ES module, such as Jest.
// Node.js, Bun and bundlers never load the copy: the conditions in package.json give them the ES modules for `require`
// too, so a program that imports and requires the package has each class once.
import { build } from 'esbuild'

/**
 * Converts each file on its own, so that the copies share their common parts as the originals do.
 * @param files ES modules in `options.outdir`
 * @param options for esbuild
 */
export function copyAsCommonJs(files, options) {
  return build({
    ...options,
    format: 'cjs',
    entryPoints: files,
    outExtension: { '.js': '.cjs' },
    packages: 'external',
    // Jest has import() only with --experimental-vm-modules
    supported: { 'dynamic-import': false },
    banner: { js: "'use strict'; const moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
    define: { 'import.meta.url': 'moduleUrl' },
    plugins: [{ name: 'other-copies', setup: requireCopies }],
  })
}

function requireCopies(build) {
  build.onResolve({ filter: /^\.\// }, ({ kind, path }) =>
    kind === 'entry-point' ? undefined : { path: path.replace(/\.js$/, '.cjs'), external: true },
  )
}
