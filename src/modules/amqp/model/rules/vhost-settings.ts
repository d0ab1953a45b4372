import { VHOST_FLAGS } from '../../../../protocol/catalogue/vhosts.ts'
import { QUEUE_TYPES, type VhostSettings } from '../types/definitions.ts'
import { invalidRequest } from '../types/vhost-error.ts'
import { checkName, storedText } from './value-checks.ts'

/** Applies changes to a virtual host's settings, and validates them. @throws MqError invalidParameter */
export function changedVhostSettings(
  name: string,
  before: VhostSettings,
  changes: Partial<VhostSettings>,
): VhostSettings {
  const settings = { ...before, ...changes }
  for (const flag of VHOST_FLAGS) if (!settings[flag]) delete settings[flag]
  checkVhostSettings(name, settings)
  return settings
}

function checkVhostSettings(name: string, settings: VhostSettings): void {
  if (name === '') throw invalidRequest('the vhost name is empty')
  checkName('the vhost name', name)
  storedText({ ...settings })
  if (!QUEUE_TYPES.includes(settings.defaultQueueType))
    throw invalidRequest(`unsupported queue type '${settings.defaultQueueType}'`)
  for (const [key, limit] of Object.entries(settings.limits)) {
    if (key !== 'max-connections' && key !== 'max-queues')
      throw invalidRequest(`unknown limit '${key}'; use max-connections or max-queues`)
    if (!Number.isInteger(limit)) throw invalidRequest(`${key} must be an integer, got ${limit}`)
  }
}
