// Two threads, each of which reads a number, computes, and writes it back.
public class Lost {
    static int total, noise;
    static void work() {
        for (int i = 0; i < 1000; i++) {
            int seen = total;
            for (int j = 0; j < 100; j++) noise = j;
            total = seen + 1;
        }
    }
    public static void main(String[] args) throws Exception {
        Thread[] threads = {new Thread(Lost::work), new Thread(Lost::work)};
        for (Thread thread : threads) thread.start();
        for (Thread thread : threads) thread.join();
        System.out.println("total " + total);
        System.exit(total == 2000 ? 0 : 1);
    }
}
