/** Options that save CPU time in a JVM with a short life: no optimizing compiler, GC threads or bytecode verifier. */
export const QUICK_JVM = [
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-XX:-UsePerfData',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]
