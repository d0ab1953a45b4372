// Keeps `ternmq mcp` with its SDK in a bundle of its own, `mcp.cjs`, which no other command loads. It gets only
// settings from the command line, so it has its own copy of the client and the verbs. Only errors are shared.
import { join } from 'node:path'

export const MCP_ENTRY = 'dist/server/mcp/mcp-code.js'

/** The plugin for esbuild that replaces the entry point by a module that loads the bundle. */
export const mcpWhenNeeded = {
  name: 'mcp-when-needed',
  setup(build) {
    build.onResolve({ filter: /^ternmq:bundles$/ }, ({ path }) => ({ path, external: true }))
    build.onLoad({ filter: /mcp[\\/]mcp-code\.js$/ }, ({ path }) => ({
      contents: `
        import * as errors from '../../base/errors.js'
        import { load } from 'ternmq:bundles'
        export const { serveMcp } = load('mcp', { 'ternmq:errors': errors })`,
      resolveDir: join(path, '..'),
    }))
  },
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
