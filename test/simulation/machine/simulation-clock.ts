import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'

/** The clock of a simulation. That awaits nothing real, so a timer needs no turn of the real event loop. */
export class SimulationClock extends VirtualClock {
  /** A tick that a promise callback has added runs when no such callback is left. */
  protected override afterPromises(): Promise<void> {
    return new Promise(process.nextTick)
  }
}
