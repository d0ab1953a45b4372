import { messageOf } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { QUOTAS } from '../../protocol/catalogue/access-kinds.ts'
import type { LiveConfig } from './live-config.ts'

/** Makes the quotas of the catalogue a change at run time of this broker, in any role. */
export function addQuotaSection(
  config: LiveConfig,
  { catalogue, host }: Pick<Broker, 'catalogue' | 'host'>,
): void {
  const isChanged = (): boolean => 'quotas' in config.stored
  const apply = (): void => {
    const { log } = catalogue.table
    if (!log.isWhole || !log.entry(QUOTAS.name, '') || catalogue.isDisputedHere(QUOTAS.name, '')) return
    const [before, text] = [config.values.quotas, catalogue.get(QUOTAS, '')?.text]
    if (isChanged() ? text === before : text === undefined) return
    if (config.impose('quotas', text) && before !== '' && before !== text)
      host.log.warn(
        { replaced: before, quotas: text },
        'the quotas of the cluster replace those in the settings of this broker. Remove the setting, or run: ternmq broker set quotas <rules>',
      )
  }
  catalogue.add({
    kind: QUOTAS,
    keys: () => (isChanged() ? [''] : []),
    local: () => (isChanged() ? { text: config.values.quotas } : undefined),
    apply,
  })
  // a slave does not copy settings, and a flag has precedence over stored ones at each start
  const follow = (): void => {
    try {
      apply()
    } catch (error) {
      host.log.error({ error: messageOf(error) }, 'could not store the quotas of the catalogue')
    }
  }
  catalogue.listen(follow)
  follow()
}
