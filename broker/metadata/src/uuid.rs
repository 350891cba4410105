//! Random (version 4) UUIDs. Pure: the caller gives the random numbers.

use protocol::types::Uuid;

/// Skips the ids that begin with a dash, because they look like command-line options.
pub fn random_id(random: &mut dyn FnMut() -> u64) -> Uuid {
    loop {
        let id = version_4(random(), random());
        if !id.to_string().starts_with('-') {
            return id;
        }
    }
}

/// Joins two random halves, and sets the bits of the version and the variant.
pub fn version_4(high: u64, low: u64) -> Uuid {
    let bits = (u128::from(high) << 64) | u128::from(low);
    Uuid::from_u128((bits & !(0xf << 76) & !(0x3 << 62)) | (0x4 << 76) | (0x2 << 62))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_its_version_and_variant_and_no_leading_dash() {
        let dash = 62 << 58;
        let mut numbers = [dash, 0, u64::MAX, u64::MAX].into_iter();
        let id = random_id(&mut || numbers.next().unwrap());
        assert_eq!(id.to_u128(), 0xffff_ffff_ffff_4fff_bfff_ffff_ffff_ffff);
    }
}
