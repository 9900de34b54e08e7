package runner;

import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyPairGeneratorSpi;
import java.security.Provider;
import java.security.SecureRandom;
import java.security.Security;
import java.util.HashMap;
import java.util.Map;

/** Gives out a few RSA keys in turn. A new one for each client would take most of the time of a test with TLS. */
public final class ReusedKeys extends KeyPairGeneratorSpi {
    private record Slot(int position, int bits) {}

    private static final int COUNT = 5;
    private static final Map<Slot, KeyPair> KEYS = new HashMap<>();
    private static int position;

    private int bits = 2048;

    static void install() {
        var provider = new Provider("ReusedKeys", "1", "RSA keys for tests") {};
        provider.put("KeyPairGenerator.RSA", ReusedKeys.class.getName());
        Security.insertProviderAt(provider, 1);
    }

    @Override
    public void initialize(int bits, SecureRandom random) {
        this.bits = bits;
    }

    @Override
    public KeyPair generateKeyPair() {
        return next(bits);
    }

    private static synchronized KeyPair next(int bits) {
        position = (position + 1) % COUNT;
        return KEYS.computeIfAbsent(new Slot(position, bits), ReusedKeys::generate);
    }

    private static KeyPair generate(Slot slot) {
        try {
            var generator = KeyPairGenerator.getInstance("RSA", "SunRsaSign");
            generator.initialize(slot.bits());
            return generator.generateKeyPair();
        } catch (GeneralSecurityException error) {
            throw new IllegalStateException(error);
        }
    }
}
