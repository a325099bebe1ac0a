//! Generates Kubernetes' random names and ids from the seed. Some are derived again for each
//! request, so reseeding a run does not change them.

use squall_fault::random::without_reseeding;

/// The alphabet for generated names, without vowels or easily confused characters
/// (k8s.io/apimachinery, `util/rand`).
const NAME_ALPHABET: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";

#[derive(Clone, Debug)]
pub(crate) struct RandomStream(squall_fault::SeededRandom);

impl RandomStream {
    pub(crate) fn new(seed: u64, purpose: &str) -> Self {
        let mut random = squall_fault::SeededRandom::from_state(seed ^ fnv(purpose));
        random.next();
        Self(random)
    }

    pub(super) fn next(&mut self) -> u64 {
        self.0.next()
    }

    /// Generates the suffix that the API server appends to `generateName`.
    pub(crate) fn suffix(&mut self) -> String {
        without_reseeding(|| (0..5).map(|_| character(self.next())).collect())
    }

    /// Generates a `metadata.uid`.
    pub(crate) fn uid(&mut self) -> String {
        let (high, low) = without_reseeding(|| (self.next(), self.next()));
        // Version 4, variant 1 (RFC 9562, 5.4).
        let high = high & !0xf000 | 0x4000;
        let low = low & !(0b11 << 62) | 1 << 63;
        let text = format!("{high:016x}{low:016x}");
        let cuts = [0..8, 8..12, 12..16, 16..20, 20..32];
        cuts.map(|cut| text[cut].to_owned()).join("-")
    }
}

/// Computes `pod-template-hash`: a 32-bit hash in decimal, with each digit mapped to the name
/// alphabet (`rand.SafeEncodeString`). Always ten characters.
pub(super) fn template_hash(key: &str) -> String {
    let folded = fnv(key);
    let number = (folded ^ (folded >> 32)) & 0xffff_ffff;
    let digits = format!("{number:010}");
    digits.bytes().map(|digit| character(digit.into())).collect()
}

fn character(number: u64) -> char {
    let at = number % NAME_ALPHABET.len() as u64;
    NAME_ALPHABET[at as usize].into()
}

fn fnv(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
