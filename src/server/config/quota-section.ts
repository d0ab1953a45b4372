import { messageOf } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { QUOTAS } from '../../protocol/catalogue/access-kinds.ts'
import type { LiveConfig } from './live-config.ts'

/** Keeps the broker's `quotas` setting in sync with the catalogue, on masters and slaves alike. */
export function addQuotaSection(
  config: LiveConfig,
  { catalogue, host }: Pick<Broker, 'catalogue' | 'host'>,
): void {
  const isChanged = (): boolean => 'quotas' in config.stored
  const apply = (): void => {
    const { log } = catalogue.table
    if (!log.isConsistent || !log.entry(QUOTAS.name, '') || catalogue.isDisputedHere(QUOTAS.name, '')) return
    const [before, text] = [config.values.quotas, catalogue.get(QUOTAS, '')?.text]
    if (isChanged() ? text === before : text === undefined) return
    if (config.forceChange('quotas', text) && before !== '' && before !== text)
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
  // Reapply the catalogue's quotas, as slaves do not replicate settings and a flag overrides saved ones at startup.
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
