import type { Document } from 'yaml'
import { MqError, messageOf } from '../../base/errors.ts'
import { writtenText } from '../../base/written/text.ts'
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
  const { readYaml } = await import('../formats/yaml/yaml-value.ts')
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

/** Changes only what differs, so that comments stay. */
export async function writeContexts(
  environment: CliEnvironment,
  { current, namesrvByName }: Contexts,
): Promise<void> {
  const path = pathOf(environment)
  const { isMap, parseDocument, Scalar, YAMLMap } = await import('yaml')
  const before = await readContexts(environment)
  const content = environment.readFileIfThere(path) ?? Buffer.alloc(0)
  const text = writtenText({ path, content, kind: 'invalidParameter' })
  const document: Document = parseDocument(text, { schema: 'failsafe' })
  if (!isMap(document.contents)) document.contents = new YAMLMap()
  if (current === undefined) document.delete('current')
  else if (current !== before.current) {
    // without quotes, these names would be read as no value
    const isNothing = /^(null|~|)$/i.test(current)
    document.set(
      'current',
      isNothing ? Object.assign(new Scalar(current), { type: 'QUOTE_DOUBLE' }) : current,
    )
  }
  if (before.namesrvByName.size === 0) document.set('contexts', new YAMLMap())
  for (const name of before.namesrvByName.keys())
    if (!namesrvByName.has(name)) document.deleteIn(['contexts', name])
  for (const [name, namesrv] of namesrvByName)
    if (before.namesrvByName.get(name) !== namesrv) document.setIn(['contexts', name], namesrv)
  environment.writeFile(path, document.toString())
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
export function unknownContext(
  name: string,
  contexts: ReadonlyMap<string, string>,
  advice = 'Add it with ternmq context add. ',
): MqError {
  const names = [...contexts.keys()].join(', ') || 'none'
  const text = `There is no context ${name}. ${advice}Existing contexts: ${names}`
  return new MqError('notFound', text)
}

function pathOf({ configDir }: CliEnvironment): string {
  return `${configDir}/contexts.yaml`
}
