import { asChange, type Declarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { fullDiskChange } from '../../../../broker/admin/full-disk-change.ts'
import { RetentionAdoption } from '../../../../broker/admin/retention-adoption.ts'
import { upgradeEffectsOf } from '../../../../broker/admin/upgrade-feature.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { ADOPTION_LEVEL } from '../../../../broker/retention/retention-rule.ts'
import { encodeAdoptions } from '../../../../protocol/body/topic-retention.ts'
import { type Upgrade, upgradeObstacles } from '../../../../protocol/body/upgrade-obstacles.ts'
import type { HandlerFamily, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

export const upgradeRequests = {
  TERN_RAISE_FEATURE_LEVEL: asChange(onCluster('Update')),
} satisfies Declarations

/**
 * The request of `ternmq cluster upgrade`. It checks the replicas again, because one may have changed since the
 * command has looked.
 * @param check throws if the sender may not change the group
 */
export function upgradeHandlers(broker: Broker, check: (request: Request) => void): HandlerFamily {
  return {
    [RequestCode.TERN_RAISE_FEATURE_LEVEL]: async (request) => {
      check(request)
      const upgrade = {
        level: request.integer('level'),
        ignoresAbsent: request.boolean('ignoresAbsent'),
        isForTables: request.boolean('isForTables'),
      }
      const [isDryRun, adopts] = [request.boolean('isDryRun'), request.boolean('adoptsRetention')]
      checkReplicas(broker, upgrade)
      const afterTopic = request.optionalText('afterTopic')
      const extFields = fullDiskChange(broker.store, upgrade.level)
      if (!afterTopic) Object.assign(extFields, await upgradeEffectsOf(broker.features, upgrade))
      if (upgrade.level >= ADOPTION_LEVEL && !upgrade.isForTables) {
        await broker.retention.migration.requireRoom(broker.replication)
        const adoption = new RetentionAdoption(broker)
        if (!adopts) await adoption.requireNone()
        else if (isDryRun)
          return {
            extFields,
            body: encodeAdoptions(await adoption.page(afterTopic ?? '')),
          }
        else await adoption.adoptAll()
        checkReplicas(broker, upgrade)
      }
      if (isDryRun) return { extFields }
      raise(broker, upgrade)
      return {}
    },
  }
}

function raise({ queues, store }: Broker, { isForTables, level }: Upgrade): void {
  if (isForTables) store.features.upgradeTables(level)
  else store.features.upgrade(level)
  queues.refreshRules()
}

function checkReplicas({ replication }: Broker, upgrade: Upgrade): void {
  const [obstacle] = replication ? upgradeObstacles(replication.status(), upgrade) : []
  if (obstacle !== undefined) throw new MqError('refused', obstacle)
}
