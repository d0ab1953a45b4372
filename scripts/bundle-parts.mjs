// Keeps code that a server does not need for its start in bundles of their own, which are loaded on first use.
// They have no copy of a module of the server: the server's bundle passes those in. So each class exists once.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'

/** Entry points by the names of their bundles. The server imports them only with `import()`. */
const PARTS = {
  alerts: 'dist/alerts/alert-code.js',
  exporter: 'dist/monitoring/exporter/exporter-code.js',
  otlp: 'dist/server/http/otlp-code.js',
  ...Object.fromEntries(
    readdirSync('src/gateways')
      .filter((name) => existsSync(`src/gateways/${name}/gateway-code.ts`))
      .map((name) => [name, `dist/gateways/${name}/gateway-code.js`]),
  ),
  dashboard: 'dist/server/dashboard/dashboard-code.js',
}

/**
 * Returns the parts that a server uses, and the plugins for esbuild that split the code.
 * @param serverEntry entry point of the bundle that loads the parts
 */
export function splitParts(serverEntry) {
  const all = Object.entries(PARTS).map(([name, path]) => ({ name, entry: resolve(path) }))
  const ofServer = reached(resolve(serverEntry), (file) => !all.some(({ entry }) => entry === file))
  const imported = new Set([...ofServer].flatMap(importsOf))
  const parts = all.filter(({ entry }) => imported.has(entry))
  const useShared = (build) =>
    build.onResolve({ filter: /^\./ }, ({ path, resolveDir }) =>
      ofServer.has(join(resolveDir, path))
        ? { path: idOf(join(resolveDir, path)), external: true }
        : undefined,
    )
  const loadParts = (build) => {
    build.onResolve({ filter: /^ternmq:bundles$/ }, ({ path }) => ({ path, external: true }))
    build.onLoad({ filter: /-code\.js$/ }, ({ path }) => {
      const part = parts.find(({ entry }) => entry === path)
      return part && { contents: loaderOf(part, ofServer), resolveDir: dirname(path) }
    })
  }
  return {
    parts,
    inPart: { name: 'modules-of-the-server', setup: useShared },
    inServer: { name: 'parts-when-needed', setup: loadParts },
  }
}

/** The module that replaces the entry point in the server's bundle. */
function loaderOf({ name, entry }, ofServer) {
  const ofPart = reached(entry, (file) => !ofServer.has(file))
  const shared = [...new Set([...ofPart].flatMap(importsOf))].filter((file) => ofServer.has(file))
  const names = [...readFileSync(entry, 'utf8').matchAll(/^export \{ ([\w, ]+) \}/gm)].map(([, list]) => list)
  const imports = shared.map(
    (file, index) => `import * as m${index} from './${pathOf(dirname(entry), file)}'`,
  )
  // copies, because the exports of a module are getters
  const modules = shared.map((file, index) => `'${idOf(file)}': { ...m${index} }`)
  return `${imports.join('\n')}
    import { load } from 'ternmq:bundles'
    export const { ${names.join(', ')} } = load('${name}', { ${modules.join(', ')} })`
}

/** The files that an entry point imports, directly or through followed ones. */
function reached(entry, isFollowed) {
  const found = new Set([entry])
  for (const file of found) for (const next of importsOf(file)) if (isFollowed(next)) found.add(next)
  return found
}

function importsOf(file) {
  const imports =
    /^(?:import|export)\s(?:[^'";]*?\sfrom\s)?['"](\.[^'"]+)['"]|\bimport\(['"](\.[^'"]+)['"]\)/gm
  return [...readFileSync(file, 'utf8').matchAll(imports)].map(([, named, dynamic]) =>
    join(dirname(file), named ?? dynamic),
  )
}

function idOf(file) {
  return `ternmq:${pathOf('dist', file)}`
}

function pathOf(folder, file) {
  return relative(folder, file).replaceAll('\\', '/')
}
