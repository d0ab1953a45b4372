import type { ConnectionEvents } from '../base/host.ts'
import { WrappedConnection } from './wrapped-connection.ts'

/** A started connection that gets a second owner. The first one passes its events on. */
export class ReleasedConnection extends WrappedConnection {
  events: ConnectionEvents | undefined

  override start(events: ConnectionEvents): void {
    this.events = events
  }
}
