import type { ConnectionEvents } from '../base/host.ts'
import { WrappedConnection } from './wrapped-connection.ts'

/** A started connection that is handed over to a second owner. The first owner forwards its events. */
export class HandedOverConnection extends WrappedConnection {
  events: ConnectionEvents | undefined

  override start(events: ConnectionEvents): void {
    this.events = events
  }
}
