import { MqError, messageOf } from '../../base/errors.ts'
import type { CliEnvironment, Login } from './environment.ts'

/** A login is valid only for the address that it was saved with, because `contexts.yaml` can be changed alone. */
export interface SavedLogin extends Login {
  readonly namesrv: string
}

/**
 * Reads the logins by the name of their context. They have a private file, so that `contexts.yaml` can be shared.
 * @throws MqError invalidParameter if the file is malformed, or if others can read it
 */
export async function readLogins(environment: CliEnvironment): Promise<Map<string, SavedLogin>> {
  const path = loginsPathOf(environment)
  const content = environment.readFileIfThere(path, 'private')
  if (!content) return new Map()
  const { readYaml } = await import('../formats/yaml/yaml-value.ts')
  try {
    const entries = [...readYaml({ path, content, kind: 'invalidParameter' }).table()]
    return new Map(
      entries.map(([name, entry]) => {
        const { namesrv, password, tls, user } = entry.fields(['namesrv', 'user', 'password', 'tls'])
        const account = (user.given || password.given) && { user: user.text(), password: password.text() }
        return [name, { namesrv: namesrv.text(), ...account, tls: tls.given?.text() }]
      }),
    )
  } catch (cause) {
    throw new MqError('invalidParameter', `${messageOf(cause)}\n  Fix or delete this file of logins.`, {
      cause,
    })
  }
}

/** Saves the login of a context. One without user and TLS is removed. */
export async function writeLogin(
  environment: CliEnvironment,
  name: string,
  login?: SavedLogin,
): Promise<void> {
  const logins = await readLogins(environment)
  if (login?.user || login?.tls) logins.set(name, login)
  else if (!logins.delete(name)) return
  const { stringify } = await import('yaml')
  // Quotes keep a password such as `null` or `~` a text.
  const text = stringify(logins, { defaultKeyType: 'PLAIN', defaultStringType: 'QUOTE_DOUBLE', lineWidth: 0 })
  environment.writeFile(loginsPathOf(environment), text, 'private')
}

function loginsPathOf({ configDir }: CliEnvironment): string {
  return `${configDir}/logins.yaml`
}
