/** Two threads deadlock. */
public class Deadlock {
    static final Object FIRST = new Object(), SECOND = new Object();

    static void lockBoth(Object one, Object other) {
        synchronized (one) {
            java.util.concurrent.locks.LockSupport.parkNanos(1_000_000_000L);
            synchronized (other) {
                System.out.println("no deadlock");
            }
        }
    }

    static void charge() {
        lockBoth(FIRST, SECOND);
    }

    static void refund() {
        lockBoth(SECOND, FIRST);
    }

    public static void main(String[] arguments) {
        new Thread(Deadlock::refund).start();
        charge();
    }
}
