import { dynamic, flag, integer, type ValuesOf } from '../../../../base/setting.ts'

/** The settings that OpenWire, AMQP 1.0 and STOMP share. */
export const jmsSettings = {
  jmsQueuesMax: dynamic(
    integer(
      100_000,
      { min: 0, max: Number.MAX_SAFE_INTEGER },
      'clients of OpenWire, AMQP 1.0 and STOMP create no queue or subscription in a virtual host with this many',
    ),
  ),
  jmsSyncSends: dynamic(
    flag(
      true,
      'whether their persistent sends and commits wait for a sync or a replica, whatever flushDiskType is',
    ),
  ),
}

export type JmsSettings = ValuesOf<typeof jmsSettings>
