// Keeps code that a server does not need for its start in bundles of their own, which are loaded on first use.
// They have no copy of a module of the server: the server's bundle passes those in. So each class exists once.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'

/** Entry points by the names of their bundles. The server imports them only with `import()`. */
const PARTS = {
  alerts: 'dist/alerts/alert-code.js',
  catalogue: 'dist/cluster/catalogue-code.js',
  exporter: 'dist/monitoring/exporter/exporter-code.js',
  machine: 'dist/server/machine/machine-code.js',
  otlp: 'dist/server/http/otlp-code.js',
  raft: 'dist/cluster/raft/running-member.js',
  tier: 'dist/server/system/tier-code.js',
  trends: 'dist/monitoring/trends/trend-code.js',
  ...Object.fromEntries(moduleParts()),
  dashboard: 'dist/server/dashboard/dashboard-code.js',
}

/** The parts of the modules. That of a gateway is named after its folder, or after a module that has only one. */
function moduleParts() {
  return readdirSync('src/modules', { recursive: true })
    .filter((path) => /(gateway|management|metrics)-code\.ts$/.test(path))
    .map((path) => {
      const words = path.slice(0, -'-code.ts'.length).split(sep)
      return [words.findLast((word) => word !== 'gateway'), `dist/modules/${path.slice(0, -3)}.js`]
    })
}

/**
 * Returns the parts that a server uses, and the plugins for esbuild that split the code.
 * @param serverEntry entry point of the bundle that loads the parts
 * @param builtIn names of parts that stay in that bundle, where V8 folds the constants of their imports
 */
export function splitParts(serverEntry, builtIn = []) {
  const known = Object.entries(PARTS).map(([name, path]) => ({ name, entry: resolve(path) }))
  const all = known.filter(({ name }) => !builtIn.includes(name))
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
    build.onLoad({ filter: /\.js$/ }, ({ path }) => {
      const part = parts.find(({ entry }) => entry === path)
      if (part) return { contents: loaderOf(part, ofServer), resolveDir: dirname(path) }
      return ofServer.has(path) ? withLoaders(path, known, builtIn) : undefined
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
  // by name, because the getters of whole modules would be created at each start
  const used = [...ofPart].flatMap(namedImportsOf)
  const listOf = (file, index, separator) =>
    [...new Set(used.filter(({ from }) => from === file).flatMap(({ names }) => names))]
      .map((each) => `${each}${separator}m${index}_${each}`)
      .join(', ')
  const imports = shared.map(
    (file, index) => `import { ${listOf(file, index, ' as ')} } from './${pathOf(dirname(entry), file)}'`,
  )
  const modules = shared.map((file, index) => `'${idOf(file)}': { ${listOf(file, index, ': ')} }`)
  return `${imports.join('\n')}
    import { load } from 'ternmq:bundles'
    let part
    export async function loadPart() { return part ??= load('${name}', { ${modules.join(', ')} }) }`
}

/**
 * Returns a module that calls the loaders of parts instead of `import()`. esbuild makes all modules lazy that an
 * `import()` reaches. Their constants and classes become variables, which V8 cannot fold into optimized code.
 */
function withLoaders(file, parts, builtIn) {
  const imports = []
  const code = readFileSync(file, 'utf8').replace(/\bimport\(['"](\.[^'"]+)['"]\)/g, (text, path) => {
    const part = parts.find(({ entry }) => entry === join(dirname(file), path))
    if (!part) return text
    const name = `loadPart${imports.length}`
    const isBuiltIn = builtIn.includes(part.name)
    imports.push(`import ${isBuiltIn ? `* as ${name}` : `{ loadPart as ${name} }`} from '${path}'`)
    return isBuiltIn ? `Promise.resolve(${name})` : `${name}()`
  })
  return imports.length > 0
    ? { contents: [code, ...imports].join('\n'), resolveDir: dirname(file) }
    : undefined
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

function namedImportsOf(file) {
  const imports = /^(?:import|export) \{([^}]*)\} from ['"](\.[^'"]+)['"]/gm
  return [...readFileSync(file, 'utf8').matchAll(imports)].map(([, list, path]) => ({
    from: join(dirname(file), path),
    names: list.split(',').flatMap((each) => /[\w$]+/.exec(each) ?? []),
  }))
}

function idOf(file) {
  return `ternmq:${pathOf('dist', file)}`
}

function pathOf(folder, file) {
  return relative(folder, file).replaceAll('\\', '/')
}
