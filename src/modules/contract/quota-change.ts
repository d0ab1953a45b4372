import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import { QUOTAS } from '../../protocol/catalogue/access-kinds.ts'
import type { BrokerConfigPort } from './management.ts'

export const QUOTAS_SETTING = 'quotas'

/**
 * Edits the `quotas` setting: for all brokers if there is a catalogue, else for this one.
 * @throws MqError badSetting, and the errors of `Catalogue.change`
 */
export async function changeQuotas(
  catalogue: Catalogue,
  config: Pick<BrokerConfigPort, 'change' | 'checkQuotas' | 'properties'>,
  edit: (rules: string) => string,
): Promise<void> {
  const own = config.properties()[QUOTAS_SETTING] ?? ''
  if (!catalogue.isJoined) return void config.change(new Map([[QUOTAS_SETTING, edit(own)]]))
  await catalogue.change((draft) => {
    const text = edit(draft.get(QUOTAS, '')?.text ?? own).trim()
    config.checkQuotas(text)
    draft.set(QUOTAS, '', { text })
  })
}
