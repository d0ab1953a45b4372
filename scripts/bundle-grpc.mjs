// Keeps the code for gRPC in a bundle of its own, `grpc.cjs`, which is loaded for the first 5.x client. It has
// no copy of a module of the server: the server's bundle passes those in. So each class exists once.
import { readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'

export const GRPC_ENTRY = 'dist/server/grpc/gateway-code.js'

/**
 * Returns the plugins for esbuild that split the code.
 * @param serverEntry entry point of the bundle that loads `grpc.cjs`
 */
export function grpcSplit(serverEntry) {
  const entry = resolve(GRPC_ENTRY)
  const ofServer = reached(resolve(serverEntry), (file) => file !== entry)
  const ofGrpc = reached(entry, (file) => !ofServer.has(file))
  const shared = [...new Set([...ofGrpc].flatMap(importsOf))].filter((file) => ofServer.has(file))
  const useShared = (build) =>
    build.onResolve({ filter: /^\./ }, ({ path, resolveDir }) =>
      ofServer.has(join(resolveDir, path))
        ? { path: idOf(join(resolveDir, path)), external: true }
        : undefined,
    )
  const loadGrpc = (build) => {
    build.onResolve({ filter: /^ternmq:bundles$/ }, ({ path }) => ({ path, external: true }))
    build.onLoad({ filter: /grpc[\\/]gateway-code\.js$/ }, () => ({
      contents: loaderOf(entry, shared),
      resolveDir: dirname(entry),
    }))
  }
  return {
    inGrpc: { name: 'modules-of-the-server', setup: useShared },
    inServer: { name: 'grpc-when-needed', setup: loadGrpc },
  }
}

/** The module that replaces the entry point in the server's bundle. */
function loaderOf(entry, shared) {
  const names = [...readFileSync(entry, 'utf8').matchAll(/^export \{ ([\w, ]+) \}/gm)].map(([, list]) => list)
  const imports = shared.map(
    (file, index) => `import * as m${index} from './${pathOf(dirname(entry), file)}'`,
  )
  // copies, because the exports of a module are getters
  const modules = shared.map((file, index) => `'${idOf(file)}': { ...m${index} }`)
  return `${imports.join('\n')}
    import { load } from 'ternmq:bundles'
    export const { ${names.join(', ')} } = load('grpc', { ${modules.join(', ')} })`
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
