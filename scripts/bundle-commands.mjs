// Keeps `ternmq mcp` with its SDK, `ternmq demo` with its clients, `ternmq dashboard` and backups in bundles of their own,
// which no other command loads.
// They get only settings from the command line, so each has its own copy of the client. Only errors are shared.
import { join, resolve } from 'node:path'

/** The name of each bundle, its entry point, and the function that this exports. */
export const COMMANDS = [
  { name: 'mcp', entry: 'dist/server/mcp/mcp-code.js', serve: 'serveMcp' },
  { name: 'remote-dashboard', entry: 'dist/server/dashboard/remote-code.js', serve: 'serveDashboard' },
  { name: 'demo', entry: 'dist/server/demo/demo-code.js', serve: 'runDemo' },
  { name: 'backup', entry: 'dist/server/cli/backup-code.js', serve: 'runBackupCommand' },
]

/** The plugin for esbuild that replaces each entry point by a module that loads the bundle. */
export const commandsWhenNeeded = {
  name: 'commands-when-needed',
  setup(build) {
    build.onResolve({ filter: /^ternmq:bundles$/ }, ({ path }) => ({ path, external: true }))
    build.onLoad({ filter: /-code\.js$/ }, ({ path }) => {
      const command = COMMANDS.find(({ entry }) => resolve(entry) === path)
      if (!command) return undefined
      const contents = `
        import * as errors from '../../base/errors.js'
        import { load } from 'ternmq:bundles'
        export const { ${command.serve} } = load('${command.name}', { 'ternmq:errors': errors })`
      return { contents, resolveDir: join(path, '..') }
    })
  },
}

/**
 * Returns the plugin that leaves out what only a broker needs: the service of each protocol, and all imports of a
 * `module.ts` besides protocols and modules. Commands would otherwise load most of the server.
 * @param keepsFeatures whether the bundle needs the files of the features
 */
export function withoutServices(keepsFeatures = false) {
  const isLeftOut = (importer, path) =>
    importer.endsWith('protocol.js')
      ? path === './service.js'
      : !keepsFeatures && !/\/(protocol|module)\.js$/.test(path)
  return {
    name: 'without-services',
    setup(build) {
      build.onResolve({ filter: /^\./ }, ({ importer, path }) =>
        /modules[\\/][\w\\/]+[\\/](protocol|module)\.js$/.test(importer) && isLeftOut(importer, path)
          ? { path: 'nothing', namespace: 'left-out' }
          : undefined,
      )
      build.onLoad({ filter: /^/, namespace: 'left-out' }, () => ({ contents: 'module.exports = {}' }))
    },
  }
}

/**
 * The plugin that leaves out the SDK's copy of a validator for JSON Schema, with five further packages. The
 * options of verbs check all input.
 */
export const withoutValidator = {
  name: 'without-validator',
  setup(build) {
    build.onLoad({ filter: /modelcontextprotocol[\\/]server[\\/]dist[\\/]shimsNode\.mjs$/ }, () => ({
      contents: `
        export { default as process } from 'node:process'
        export class DefaultJsonSchemaValidator {
          getValidator() { throw new Error('this bundle has no validator for JSON Schema') }
        }`,
    }))
  },
}
