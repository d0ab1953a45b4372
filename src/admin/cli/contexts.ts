import type { Document } from 'yaml'
import { MqError, messageOf } from '../../base/errors.ts'
import { decodeUserText } from '../../base/written/text.ts'
import type { CliEnvironment, Login } from './environment.ts'
import { readLogins } from './saved-logins.ts'

/** Named clusters for commands that are given no address. Stored in `contexts.yaml` in the config folder. */
export interface Contexts {
  readonly current: string | undefined
  readonly namesrvByName: ReadonlyMap<string, string>
}

/** The default NameServer address, where `ternmq start` listens. */
export const NAMESRV_DEFAULT = '127.0.0.1:9876'

/** Reads the saved clusters. @throws MqError invalidParameter if the contexts file is malformed */
export async function readContexts(environment: CliEnvironment): Promise<Contexts> {
  const content = environment.readFileIfThere(contextsPathOf(environment))
  if (!content) return { current: undefined, namesrvByName: new Map() }
  // Imported lazily, because loading the YAML parser takes longer than most commands.
  const { readYaml } = await import('../formats/yaml/yaml-value.ts')
  try {
    const file = readYaml({ path: contextsPathOf(environment), content, kind: 'invalidParameter' })
    const { contexts, current } = file.fields(['current', 'contexts'])
    const namesrvByName = new Map([...contexts.table()].map(([name, at]) => [name, at.text()]))
    return { current: current.given?.text(), namesrvByName }
  } catch (cause) {
    throw new MqError('invalidParameter', `${messageOf(cause)}\n  Fix or delete this file of contexts.`, {
      cause,
    })
  }
}

/** Saves the contexts. Edits only the changed entries, so that comments in the file are kept. */
export async function writeContexts(
  environment: CliEnvironment,
  { current, namesrvByName }: Contexts,
): Promise<void> {
  const path = contextsPathOf(environment)
  const { isMap, parseDocument, Scalar, YAMLMap } = await import('yaml')
  const before = await readContexts(environment)
  const content = environment.readFileIfThere(path) ?? Buffer.alloc(0)
  const text = decodeUserText({ path, content, kind: 'invalidParameter' })
  const document: Document = parseDocument(text, { schema: 'failsafe' })
  if (!isMap(document.contents)) document.contents = new YAMLMap()
  if (current === undefined) document.delete('current')
  else if (current !== before.current) {
    // YAML would read these names as null unless they are quoted.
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

/** The cluster of a command. */
export interface Target {
  readonly namesrv: string
  /** Only for a cluster that a context has chosen. The variables for user and TLS have precedence. */
  readonly login?: Login | undefined
}

/**
 * Returns the cluster for a command, from the first of: `--namesrv`, `--context`,
 * `NAMESRV_ADDR`, the current context, the default.
 * @throws MqError notFound for an unknown context, invalidParameter if its login is for another address
 */
export async function targetOf(
  environment: CliEnvironment,
  { namesrv, context }: { namesrv: string | undefined; context: string | undefined },
): Promise<Target> {
  if (namesrv !== undefined) return { namesrv }
  const { current, namesrvByName } = await readContexts(environment)
  const { NAMESRV_ADDR } = environment.variables
  if (context === undefined && NAMESRV_ADDR) return { namesrv: NAMESRV_ADDR }
  const name = context ?? current
  if (name === undefined) return { namesrv: NAMESRV_DEFAULT }
  const known = namesrvByName.get(name)
  if (known === undefined) throw unknownContext(name, namesrvByName)
  const login = (await readLogins(environment)).get(name)
  if (!login || login.namesrv === known) return { namesrv: known, login }
  throw new MqError(
    'invalidParameter',
    `Context ${name} is now ${known}, but its user and TLS were saved for ${login.namesrv}. Save them again with ternmq context create.`,
  )
}

/** Builds the error for an unknown context name. It lists the existing contexts. */
export function unknownContext(
  name: string,
  contexts: ReadonlyMap<string, string>,
  advice = 'Add it with ternmq context create. ',
): MqError {
  const names = [...contexts.keys()].join(', ') || 'none'
  const text = `There is no context ${name}. ${advice}Existing contexts: ${names}`
  return new MqError('notFound', text)
}

function contextsPathOf({ configDir }: CliEnvironment): string {
  return `${configDir}/contexts.yaml`
}
