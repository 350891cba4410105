//! MIT's GSS-API library (RFC 2744), loaded on first use, and owners of its handles. Shell.
//!
//! The library is thread-safe as long as no handle is used by two threads at once. Handles here are `Send` and not `Sync`.
#![expect(
    unsafe_code,
    reason = "calls into a C library that is loaded at run time"
)]

mod api;

use std::ffi::{CStr, CString, c_int};
use std::ptr::{self, null, null_mut};

use self::api::{
    Api, HOST_BASED_SERVICE, Handle, Input, KERBEROS, Oid, OidSet, Output, PRINCIPAL_NAME, Store,
    StoreEntry, api,
};
use crate::Error;

const COMPLETE: u32 = 0;
const CONTINUE_NEEDED: u32 = 1;
const NO_CREDENTIAL_FOR_MECHANISM: u32 = 7 << 16;
const INDEFINITE_LIFETIME: u32 = u32::MAX;
const DEFAULT_PROTECTION: u32 = 0;
const WITHOUT_ENCRYPTION: c_int = 0;
const MUTUAL_FLAG: u32 = 2;
const SEQUENCE_FLAG: u32 = 8;
const INTEGRITY_FLAG: u32 = 32;

/// The `default_realm` of `krb5.conf`, if it has one. Reads that file.
///
/// # Errors
/// The library is not installed, or the file is malformed.
pub fn default_realm() -> Result<Option<String>, Error> {
    let api = api()?;
    let mut context = null_mut();
    let mut realm = null_mut();
    // SAFETY: it only writes the handle
    let code = unsafe { (api.krb5_init_context)(&mut context) };
    if code != 0 {
        return Err(Error::new(format!(
            "krb5.conf is unreadable or malformed (Kerberos error {code})"
        )));
    }
    let mut name = None;
    // SAFETY: the context is live
    if unsafe { (api.krb5_get_default_realm)(context, &mut realm) } == 0 {
        // SAFETY: on success `realm` is a C string
        let text = unsafe { CStr::from_ptr(realm) };
        name = Some(text.to_string_lossy().into_owned());
        // SAFETY: the string came from this context, and has been copied
        unsafe { (api.krb5_free_default_realm)(context, realm) };
    }
    // SAFETY: the context is live, and is not used again
    unsafe { (api.krb5_free_context)(context) };
    Ok(name)
}

/// A handle of the library, or null; released on drop.
#[derive(Debug)]
struct Owned {
    api: &'static Api,
    handle: Handle,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Name,
    Credential,
    Context,
}

// SAFETY: handles are not tied to the thread that made them, and this is their only owner
unsafe impl Send for Owned {}

impl Owned {
    fn null(kind: Kind) -> Result<Self, Error> {
        Ok(Self {
            api: api()?,
            handle: null_mut(),
            kind,
        })
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        if self.handle.is_null() {
            return;
        }
        let api = self.api;
        let handle = &mut self.handle;
        match self.kind {
            // SAFETY: a live name, which is not used again
            Kind::Name => unsafe { (api.gss_release_name)(&mut 0, handle) },
            // SAFETY: a live credential, which is not used again; contexts keep no reference to it
            Kind::Credential => unsafe { (api.gss_release_cred)(&mut 0, handle) },
            // SAFETY: a live context, which is not used again; the output token is optional
            Kind::Context => unsafe { (api.gss_delete_sec_context)(&mut 0, handle, null_mut()) },
        };
    }
}

#[derive(Debug)]
pub(crate) struct Name(Owned);

impl Name {
    /// `name[/host][@REALM]`
    pub(crate) fn principal(text: &str) -> Result<Self, Error> {
        Self::import(text, &PRINCIPAL_NAME)
    }

    /// `krb5.conf` decides on the realm, and on whether DNS canonicalizes the host.
    pub(crate) fn service(service: &str, host: &str) -> Result<Self, Error> {
        Self::import(&format!("{service}@{host}"), &HOST_BASED_SERVICE)
    }

    fn import(text: &str, form: &'static Oid) -> Result<Self, Error> {
        let text = c_string(text)?;
        let input = Input::new(text.as_bytes());
        let mut name = Owned::null(Kind::Name)?;
        let mut minor = 0;
        let api = name.api;
        // SAFETY: the library copies the text
        let major = unsafe { (api.gss_import_name)(&mut minor, &input, form, &mut name.handle) };
        api.check(major, minor).map(|()| Self(name))
    }

    pub(crate) fn text(&self) -> Result<String, Error> {
        let Owned { api, handle, .. } = self.0;
        let mut text = Output::EMPTY;
        let mut minor = 0;
        // SAFETY: the name is live, and its type is an optional output
        let major = unsafe { (api.gss_display_name)(&mut minor, handle, &mut text, null_mut()) };
        let text = text.into_vec(api);
        api.check(major, minor)?;
        // a lossy conversion would give two principals the same name
        String::from_utf8(text).map_err(|_| Error::new("the principal is not UTF-8"))
    }
}

fn c_string(text: &str) -> Result<CString, Error> {
    CString::new(text).map_err(|_| Error::new("a name or path contains a NUL character"))
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Usage {
    Initiate = 1,
    Accept = 2,
}

/// For the Kerberos mechanism only, so that the library refuses tokens of SPNEGO and of any other.
#[derive(Debug)]
pub(crate) struct Credential(Owned);

impl Credential {
    /// `store` says where keys and tickets are, in place of the process's defaults.
    pub(crate) fn acquire(
        name: Option<&Name>,
        usage: Usage,
        store: &[(&'static CStr, &str)],
    ) -> Result<Self, Error> {
        let values = store.iter().map(|(_, value)| c_string(value));
        let values = values.collect::<Result<Vec<_>, _>>()?;
        let entries = store
            .iter()
            .zip(&values)
            .map(|((key, _), value)| StoreEntry {
                key: key.as_ptr(),
                value: value.as_ptr(),
            });
        let entries: Vec<_> = entries.collect();
        let store = Store {
            count: entries.len().try_into().unwrap_or_default(),
            elements: entries.as_ptr(),
        };
        let mechanisms = OidSet {
            count: 1,
            elements: &raw const KERBEROS,
        };
        let mut credential = Owned::null(Kind::Credential)?;
        let mut minor = 0;
        let api = credential.api;
        // SAFETY: the name is live or null; the store's entries and strings outlive the call, which copies what it keeps; a
        // null store means the defaults; the last two outputs are optional
        let major = unsafe {
            (api.gss_acquire_cred_from)(
                &mut minor,
                name.map_or(null_mut(), |name| name.0.handle),
                INDEFINITE_LIFETIME,
                &mechanisms,
                usage as c_int,
                if entries.is_empty() {
                    null()
                } else {
                    ptr::from_ref(&store)
                },
                &mut credential.handle,
                null_mut(),
                null_mut(),
            )
        };
        api.check(major, minor).map(|()| Self(credential))
    }
}

/// The session key and sequence numbers of one exchange.
#[derive(Debug)]
pub(crate) struct Context(Owned);

impl Context {
    pub(crate) fn new() -> Result<Self, Error> {
        Owned::null(Kind::Context).map(Self)
    }

    /// Returns the established context, the client's name, and the token for the client, which may be empty.
    pub(crate) fn accept(
        credential: &Credential,
        token: &[u8],
    ) -> Result<(Self, Name, Vec<u8>), Error> {
        let mut context = Self::new()?;
        let mut client = Owned::null(Kind::Name)?;
        let mut response = Output::EMPTY;
        let mut minor = 0;
        let api = client.api;
        // SAFETY: the credential is live and a null context starts a new one; channel bindings and the outputs that are null
        // here are optional
        let major = unsafe {
            (api.gss_accept_sec_context)(
                &mut minor,
                &mut context.0.handle,
                credential.0.handle,
                &Input::new(token),
                null(),
                &mut client.handle,
                null_mut(),
                &mut response,
                null_mut(),
                null_mut(),
                null_mut(),
            )
        };
        let response = response.into_vec(api);
        // the library's text would suggest a fault of the keytab
        if major == NO_CREDENTIAL_FOR_MECHANISM {
            return Err(Error::new("the token is not a Kerberos token"));
        }
        api.check(major, minor)?;
        if major != COMPLETE {
            return Err(Error::new("the token is not a complete Kerberos request"));
        }
        Ok((context, Name(client), response))
    }

    /// Whether the key that decrypted the client's ticket belongs to this principal.
    pub(crate) fn is_accepted_by(&self, principal: &Name) -> Result<bool, Error> {
        let Owned { api, handle, .. } = self.0;
        let mut acceptor = Owned::null(Kind::Name)?;
        let mut minor = 0;
        // SAFETY: the context is live, or null, which the library reports; the null outputs are optional
        let major = unsafe {
            (api.gss_inquire_context)(
                &mut minor,
                handle,
                null_mut(),
                &mut acceptor.handle,
                null_mut(),
                null_mut(),
                null_mut(),
                null_mut(),
                null_mut(),
            )
        };
        api.check(major, minor)?;
        let mut equal = 0;
        // SAFETY: the names are live, or null, which the library reports
        let major = unsafe {
            (api.gss_compare_name)(&mut minor, acceptor.handle, principal.0.handle, &mut equal)
        };
        api.check(major, minor).map(|()| equal != 0)
    }

    /// Takes the server's token, or an empty one at first. Returns a token to send, or `None` when the context is established.
    pub(crate) fn initiate(
        &mut self,
        credential: &Credential,
        target: &Name,
        token: &[u8],
    ) -> Result<Option<Vec<u8>>, Error> {
        let mut request = Output::EMPTY;
        let mut minor = 0;
        let api = self.0.api;
        // SAFETY: the credential and the name are live, and the context is live or null; channel bindings and the outputs
        // that are null here are optional
        let major = unsafe {
            (api.gss_init_sec_context)(
                &mut minor,
                credential.0.handle,
                &mut self.0.handle,
                target.0.handle,
                &KERBEROS,
                MUTUAL_FLAG | SEQUENCE_FLAG | INTEGRITY_FLAG,
                INDEFINITE_LIFETIME,
                null(),
                &Input::new(token),
                null_mut(),
                &mut request,
                null_mut(),
                null_mut(),
            )
        };
        let request = request.into_vec(api);
        api.check(major, minor)?;
        Ok((major & CONTINUE_NEEDED != 0).then_some(request))
    }

    /// Adds a checksum.
    pub(crate) fn wrap_message(&mut self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let Owned { api, handle, .. } = self.0;
        let mut token = Output::EMPTY;
        let mut minor = 0;
        // SAFETY: the context is live, or null, which the library reports; the null output is optional
        let major = unsafe {
            (api.gss_wrap)(
                &mut minor,
                handle,
                WITHOUT_ENCRYPTION,
                DEFAULT_PROTECTION,
                &Input::new(message),
                null_mut(),
                &mut token,
            )
        };
        let token = token.into_vec(api);
        api.check(major, minor).map(|()| token)
    }

    /// Verifies the peer's checksum.
    pub(crate) fn unwrap_message(&mut self, token: &[u8]) -> Result<Vec<u8>, Error> {
        let Owned { api, handle, .. } = self.0;
        let mut message = Output::EMPTY;
        let mut minor = 0;
        // a copy, because the library undoes the rotation of RFC 4121 in place
        let mut token = token.to_vec();
        let input = Input::writable(&mut token);
        // SAFETY: the context is live, or null, which the library reports; `token` outlives the call; the null outputs are
        // optional
        let major = unsafe {
            (api.gss_unwrap)(
                &mut minor,
                handle,
                &input,
                &mut message,
                null_mut(),
                null_mut(),
            )
        };
        let message = message.into_vec(api);
        api.check(major, minor).map(|()| message)
    }
}
