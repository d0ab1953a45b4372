import type { UpgradeRequest } from '../../protocol/body/upgrade-obstacles.ts'
import type { BrokerFeature } from '../tables/lifecycle/broker-feature.ts'

/** A part of the broker whose behaviour changes with the feature level. */
export interface UpgradeFeature extends BrokerFeature {
  /**
   * Finds what an upgrade would change, and throws MqError to refuse it.
   * @returns header fields for the response to a dry run
   */
  upgradeEffects?(upgrade: UpgradeRequest): Promise<Record<string, string>>
  /** Called right before the level is raised. It is called again if the upgrade fails and is repeated. */
  beforeUpgrade?(upgrade: UpgradeRequest): Promise<void>
}

export async function upgradeEffectsOf(
  features: readonly UpgradeFeature[],
  upgrade: UpgradeRequest,
): Promise<Record<string, string>> {
  const effects: Record<string, string> = {}
  for (const feature of features) Object.assign(effects, await feature.upgradeEffects?.(upgrade))
  return effects
}

export async function prepareUpgrade(
  features: readonly UpgradeFeature[],
  upgrade: UpgradeRequest,
): Promise<void> {
  for (const feature of features) await feature.beforeUpgrade?.(upgrade)
}
