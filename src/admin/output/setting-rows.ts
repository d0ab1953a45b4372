import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { HIDDEN_VALUE, maybeSecret, NO_EFFECT_KEY } from '../../protocol/model/unused-settings.ts'
import { done, type Output, type Row, table } from '../verb.ts'

/** Returns the settings in the response of a server, sorted by name. */
export function settingRows(body: Buffer): Row[] {
  const settings = parseJavaProperties(body.toString())
  const unused = new Set(settings.get(NO_EFFECT_KEY)?.split(','))
  settings.delete(NO_EFFECT_KEY)
  return [...settings]
    .toSorted(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, value]) => ({
      name,
      value: isSecret(name, value) ? HIDDEN_VALUE : value,
      ...(unused.has(name) && { effect: 'none' }),
    }))
}

/** Whether a setting is secret; RocketMQ returns secrets unmasked. Flags such as `superUsersReadSecrets` are not. */
function isSecret(name: string, value: string): boolean {
  if (['', 'true', 'false'].includes(value)) return false
  return maybeSecret(name) || /^(initAuthenticationUser|metricsGrpcExporterHeader)$/.test(name)
}

/** @param server column with the name of the server */
export function settingsTable(rows: readonly Row[], server: string): Output {
  const hasUnused = rows.some(({ effect }) => effect !== undefined)
  return table(rows, [server, 'name', 'value', ...(hasUnused ? ['effect'] : [])])
}

/** Builds the output for a changed setting, which says so if the setting has no effect on the servers. */
export function settingChanged(
  responses: Iterable<RemotingCommand>,
  { name, value }: { name: string; value: string },
  text: string,
): Output {
  const unused = [...responses].find(({ extFields }) => extFields[NO_EFFECT_KEY] !== undefined)
  if (!unused) return done(text, { [name]: value })
  return done(`${value === '' ? 'Removed' : 'Stored'} ${name}. ${unused.remark}`, {
    [name]: value,
    [NO_EFFECT_KEY]: name,
  })
}
