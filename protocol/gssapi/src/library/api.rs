//! The C types and functions of the library, and how they are loaded. Shell.

use std::ffi::{c_char, c_int, c_void};
use std::marker::PhantomData;
use std::ptr::{null, null_mut};
use std::slice;
use std::sync::LazyLock;

use crate::Error;

const FILE: &str = "libgssapi_krb5.so.2";

/// The other bits of a major status are supplementary information.
const ERROR_BITS: u32 = 0xFFFF_0000;
/// The text of a minor status of 0, which the library may have mapped to another number.
const NO_DETAILS: &str = "Success";
const MAJOR_STATUS: c_int = 1;
const MINOR_STATUS: c_int = 2;

/// 1.2.840.113554.1.2.2
pub(super) static KERBEROS: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
/// 1.2.840.113554.1.2.2.1
pub(super) static PRINCIPAL_NAME: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");
/// 1.2.840.113554.1.2.1.4
pub(super) static HOST_BASED_SERVICE: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04");

pub(super) type Handle = *mut c_void;

/// `gss_OID_desc`
#[repr(C)]
pub(super) struct Oid {
    length: u32,
    elements: *const u8,
}

// SAFETY: it points to constant bytes, which the library only reads
unsafe impl Sync for Oid {}

impl Oid {
    #[expect(clippy::cast_possible_truncation, reason = "ten bytes at most")]
    const fn new(encoded: &'static [u8]) -> Self {
        Self {
            length: encoded.len() as u32,
            elements: encoded.as_ptr(),
        }
    }
}

/// `gss_OID_set_desc`
#[repr(C)]
pub(super) struct OidSet {
    pub(super) count: usize,
    pub(super) elements: *const Oid,
}

/// `gss_key_value_element_desc`
#[repr(C)]
pub(super) struct StoreEntry {
    pub(super) key: *const c_char,
    pub(super) value: *const c_char,
}

/// `gss_key_value_set_desc`
#[repr(C)]
pub(super) struct Store {
    pub(super) count: u32,
    pub(super) elements: *const StoreEntry,
}

/// A `gss_buffer_desc` that the caller owns.
#[repr(C)]
pub(super) struct Input<'a> {
    length: usize,
    value: *const u8,
    bytes: PhantomData<&'a [u8]>,
}

impl<'a> Input<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self {
            length: bytes.len(),
            value: bytes.as_ptr(),
            bytes: PhantomData,
        }
    }

    pub(super) fn writable(bytes: &'a mut [u8]) -> Self {
        Self {
            length: bytes.len(),
            value: bytes.as_mut_ptr(),
            bytes: PhantomData,
        }
    }
}

/// A `gss_buffer_desc` that the library allocates.
#[repr(C)]
pub(super) struct Output {
    length: usize,
    value: *mut u8,
}

impl Output {
    pub(super) const EMPTY: Self = Self {
        length: 0,
        value: null_mut(),
    };

    /// Must be called after a failure too: the library may have produced an error token.
    pub(super) fn into_vec(mut self, api: &Api) -> Vec<u8> {
        if self.value.is_null() {
            return Vec::new();
        }
        // SAFETY: the library has allocated and filled `length` bytes there
        let bytes = unsafe { slice::from_raw_parts(self.value, self.length) }.to_vec();
        // SAFETY: the buffer is the library's, and is consumed here
        unsafe { (api.gss_release_buffer)(&mut 0, &mut self) };
        bytes
    }
}

/// Declares the functions once, for the table and for loading it.
macro_rules! functions {
    ($($name:ident($($argument:ty),*) $(-> $result:ty)?;)*) => {
        #[derive(Debug)]
        pub(super) struct Api {
            $(pub(super) $name: unsafe extern "C" fn($($argument),*) $(-> $result)?,)*
            /// Keeps the functions loaded.
            _library: libloading::Library,
        }

        fn load() -> Result<Api, libloading::Error> {
            // SAFETY: the initializers of MIT Kerberos have no preconditions, and `API` never unloads it
            let library = unsafe { libloading::Library::new(FILE) }?;
            Ok(Api {
                // SAFETY: the types are those of gssapi.h, gssapi_ext.h and krb5.h, which the file's version number fixes
                $($name: *unsafe { library.get(stringify!($name)) }?,)*
                _library: library,
            })
        }
    };
}

// Raw pointers stand for arguments that may be null. The `krb5_` functions are found in libkrb5, which the library links.
functions! {
    gss_import_name(&mut u32, &Input<'_>, &Oid, &mut Handle) -> u32;
    gss_display_name(&mut u32, Handle, &mut Output, *mut *const Oid) -> u32;
    gss_compare_name(&mut u32, Handle, Handle, &mut c_int) -> u32;
    gss_release_name(&mut u32, &mut Handle) -> u32;
    gss_acquire_cred_from(&mut u32, Handle, u32, &OidSet, c_int, *const Store, &mut Handle, *mut *mut OidSet, *mut u32) -> u32;
    gss_release_cred(&mut u32, &mut Handle) -> u32;
    gss_accept_sec_context(
        &mut u32, &mut Handle, Handle, &Input<'_>, *const c_void, &mut Handle, *mut *const Oid, &mut Output, *mut u32,
        *mut u32, *mut Handle
    ) -> u32;
    gss_init_sec_context(
        &mut u32, Handle, &mut Handle, Handle, &Oid, u32, u32, *const c_void, &Input<'_>, *mut *const Oid, &mut Output,
        *mut u32, *mut u32
    ) -> u32;
    gss_inquire_context(
        &mut u32, Handle, *mut Handle, &mut Handle, *mut u32, *mut *const Oid, *mut u32, *mut c_int, *mut c_int
    ) -> u32;
    gss_delete_sec_context(&mut u32, &mut Handle, *mut Output) -> u32;
    gss_wrap(&mut u32, Handle, c_int, u32, &Input<'_>, *mut c_int, &mut Output) -> u32;
    gss_unwrap(&mut u32, Handle, &Input<'_>, &mut Output, *mut c_int, *mut u32) -> u32;
    gss_display_status(&mut u32, u32, c_int, *const Oid, &mut u32, &mut Output) -> u32;
    gss_release_buffer(&mut u32, &mut Output) -> u32;
    krb5_init_context(&mut Handle) -> i32;
    krb5_free_context(Handle);
    krb5_get_default_realm(Handle, &mut *mut c_char) -> i32;
    krb5_free_default_realm(Handle, *mut c_char);
}

pub(super) fn api() -> Result<&'static Api, Error> {
    static API: LazyLock<Result<Api, libloading::Error>> = LazyLock::new(load);
    API.as_ref().map_err(|error| {
        let cause = std::error::Error::source(error).unwrap_or(error);
        Error::new(format!(
            "cannot load {FILE} ({cause}); install MIT Kerberos: libgssapi-krb5-2 on Debian, krb5-libs on Red Hat"
        ))
    })
}

impl Api {
    /// Call it on the thread of the failed call, before any other call: the library keeps the details per thread.
    pub(super) fn check(&self, major: u32, minor: u32) -> Result<(), Error> {
        if major & ERROR_BITS == 0 {
            return Ok(());
        }
        let general = self.describe(major, MAJOR_STATUS);
        let specific = self.describe(minor, MINOR_STATUS);
        Err(Error::new(if minor == 0 || specific == NO_DETAILS {
            general
        } else {
            specific
        }))
    }

    fn describe(&self, status: u32, kind: c_int) -> String {
        let mut text = Output::EMPTY;
        // SAFETY: any status is allowed, and a null mechanism is the default one
        unsafe { (self.gss_display_status)(&mut 0, status, kind, null(), &mut 0, &mut text) };
        let text = text.into_vec(self);
        if text.is_empty() {
            return format!("GSS-API status {status:#x}");
        }
        String::from_utf8_lossy(&text).into_owned()
    }
}
