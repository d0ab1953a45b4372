import { HOST_FLAGS } from '../../../../protocol/catalogue/hosts.ts'
import { type HostSettings, QUEUE_TYPES } from '../types/definitions.ts'
import { unmet } from '../types/host-error.ts'
import { checkName, storedText } from './value-checks.ts'

/** @throws MqError invalidParameter */
export function changedHost(
  name: string,
  before: HostSettings,
  changes: Partial<HostSettings>,
): HostSettings {
  const settings = { ...before, ...changes }
  for (const flag of HOST_FLAGS) if (!settings[flag]) delete settings[flag]
  checkHost(name, settings)
  return settings
}

function checkHost(name: string, settings: HostSettings): void {
  if (name === '') throw unmet('the vhost name is empty')
  checkName('the vhost name', name)
  storedText({ ...settings })
  if (!QUEUE_TYPES.includes(settings.defaultQueueType))
    throw unmet(`unsupported queue type '${settings.defaultQueueType}'`)
  for (const [key, limit] of Object.entries(settings.limits)) {
    if (key !== 'max-connections' && key !== 'max-queues')
      throw unmet(`unknown limit '${key}'; use max-connections or max-queues`)
    if (!Number.isInteger(limit)) throw unmet(`${key} must be an integer, got ${limit}`)
  }
}
