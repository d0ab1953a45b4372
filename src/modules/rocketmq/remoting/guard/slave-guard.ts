import type { DeclarationOf } from '../../../../auth/requests/declaration.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { slaveRefusalFields } from '../../../../protocol/frame/slave-refusal.ts'
import { MASTER_ID } from '../../../../protocol/model/master-id.ts'
import type { RoleGuard } from '../../../../remoting/request-dispatcher.ts'

/**
 * Refuses the requests that only the master of this slave can handle, with RocketMQ's response codes. RocketMQ's
 * slaves accept changes, and lose them when they copy the tables of their master the next time.
 */
export class SlaveGuard implements RoleGuard {
  readonly #broker: Broker
  readonly #declarationOf: DeclarationOf

  constructor(broker: Broker, declarationOf: DeclarationOf) {
    this.#declarationOf = declarationOf
    this.#broker = broker
  }

  /** @throws MqError busy, notMaster */
  check(code: number): void {
    const rule = this.#declarationOf(code)?.atSlave
    if (rule === 'read') {
      if (this.#broker.settings.slaveReadEnable) return
      throw new MqError('busy', `${this.#roleDescription()}. It lets nobody read (slaveReadEnable)`)
    }
    if (rule === 'write')
      throw new MqError('busy', `${this.#roleDescription()}. Only a master accepts messages`, {
        fields: slaveRefusalFields,
      })
    if (rule === 'copied' && !this.#broker.tableCopies.hasOffsets)
      throw new MqError('busy', `${this.#roleDescription()}. It has copied nothing yet`)
    if (rule === 'change')
      throw new MqError('notMaster', `${this.#roleDescription()}. Send this request to the master`)
  }

  #roleDescription(): string {
    if (this.#broker.replication?.isHeld)
      return 'producers and consumers wait until the slaves have completed the log of this broker: see ternmq doctor'
    const { masterAddress: master, self } = this.#broker.replication?.status() ?? {}
    if (self?.brokerId === MASTER_ID)
      return `this broker was refused as the master, because of the broker at ${master}: see ternmq broker replication`
    return master ? `this broker is a slave of ${master}` : 'this broker is a slave without a master now'
  }
}
