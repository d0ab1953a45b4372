import { MqError, messageOf } from '../../base/errors.ts'
import type { CliEnvironment } from './environment.ts'

/**
 * Clusters by name, for commands without an address. Stored in `contexts.yaml` of the configuration
 * folder.
 */
export interface Contexts {
  readonly current: string | undefined
  readonly namesrvByName: ReadonlyMap<string, string>
}

/** Default address: that of `ternmq start`. */
export const NAMESRV_DEFAULT = '127.0.0.1:9876'

/** @throws MqError invalidParameter when the file is not a contexts file */
export async function readContexts(environment: CliEnvironment): Promise<Contexts> {
  const content = environment.readFileIfThere(pathOf(environment))
  if (!content) return { current: undefined, namesrvByName: new Map() }
  // loaded for this file alone: it takes longer than most commands
  const { readYaml } = await import('../yaml/yaml-value.ts')
  try {
    const file = readYaml({ path: pathOf(environment), content, kind: 'invalidParameter' })
    const { contexts, current } = file.fields(['current', 'contexts'])
    const namesrvByName = new Map([...contexts.table()].map(([name, at]) => [name, at.text()]))
    return { current: current.given?.text(), namesrvByName }
  } catch (cause) {
    throw new MqError('invalidParameter', `${messageOf(cause)}\n  Fix or delete this file of contexts.`, {
      cause,
    })
  }
}

export async function writeContexts(
  environment: CliEnvironment,
  { current, namesrvByName }: Contexts,
): Promise<void> {
  const value = { ...(current !== undefined && { current }), contexts: Object.fromEntries(namesrvByName) }
  const { stringify } = await import('yaml')
  environment.writeFile(pathOf(environment), stringify(value))
}

/**
 * Returns the NameServers for a command, from the first of: `--namesrv`, `--context`,
 * `NAMESRV_ADDR`, the current context, the default.
 * @throws MqError notFound for an unknown context
 */
export async function namesrvOf(
  environment: CliEnvironment,
  { namesrv, context }: { namesrv: string | undefined; context: string | undefined },
): Promise<string> {
  if (namesrv !== undefined) return namesrv
  const { current, namesrvByName } = await readContexts(environment)
  const { NAMESRV_ADDR } = environment.variables
  if (context === undefined && NAMESRV_ADDR) return NAMESRV_ADDR
  const name = context ?? current
  if (name === undefined) return NAMESRV_DEFAULT
  const known = namesrvByName.get(name)
  if (known !== undefined) return known
  throw unknownContext(name, namesrvByName)
}

/** The error for a context that does not exist, with the existing ones. */
export function unknownContext(name: string, contexts: ReadonlyMap<string, string>): MqError {
  const names = [...contexts.keys()].join(', ') || 'none'
  const text = `There is no context ${name}. Add it with ternmq context add. Existing contexts: ${names}`
  return new MqError('notFound', text)
}

function pathOf({ configDir }: CliEnvironment): string {
  return `${configDir}/contexts.yaml`
}
