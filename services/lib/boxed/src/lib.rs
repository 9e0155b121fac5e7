//! [`macro@boxed`], for large async functions that other crates await.

use proc_macro::TokenStream;
use proc_macro2::{TokenStream as Tokens, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{Error, FnArg, ItemFn, Lifetime, Pat, ReturnType, parse_macro_input, parse_quote};

/// Compiles an async function once, in its own crate.
///
/// rustc generates the code of a future, and of all that it awaits, in each crate that polls it. With this attribute
/// the function awaits a boxed future from a plain function, where that stops. Its signature stays as it is. Each
/// call costs one allocation.
///
/// The future must be `Send`, unless the attribute is `#[boxed(local)]`. The function must not be generic. An
/// associated function must name `self` or `Self` in its signature.
#[proc_macro_attribute]
pub fn boxed(option: TokenStream, function: TokenStream) -> TokenStream {
    let function = parse_macro_input!(function as ItemFn);
    let expanded = expand(&option.into(), function);
    expanded.unwrap_or_else(Error::into_compile_error).into()
}

fn expand(option: &Tokens, mut body: ItemFn) -> Result<Tokens, Error> {
    let send = match option.to_string().as_str() {
        "" => quote!(+ ::core::marker::Send),
        "local" => quote!(),
        _ => return Err(Error::new_spanned(option, "the only option is `local`")),
    };
    if body.sig.asyncness.is_none() || !body.sig.generics.params.is_empty() {
        let expected = "expected an async function that is not generic";
        return Err(Error::new_spanned(&body.sig, expected));
    }
    let mut public = body.sig.clone();
    let arguments = public.inputs.iter_mut().map(pass_on);
    let arguments = arguments.collect::<Result<Vec<_>, _>>()?;
    let scope = names_self(public.to_token_stream()).then(|| quote!(Self::));

    let mut boxing = public.clone();
    OneLifetime.visit_signature_mut(&mut boxing);
    let output = match &boxing.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => output.to_token_stream(),
    };
    let inputs = &boxing.inputs;
    let boxing_name = format_ident!("__boxed_{}", public.ident);
    let body_name = format_ident!("__body_{}", public.ident);

    let visibility = std::mem::replace(&mut body.vis, syn::Visibility::Inherited);
    let (docs, others): (Vec<_>, _) = body.attrs.drain(..).partition(|a| a.path().is_ident("doc"));
    body.attrs = others;
    body.sig.ident = body_name.clone();
    Ok(quote! {
        #(#docs)*
        #visibility #public {
            #scope #boxing_name(#(#arguments),*).await
        }

        #[inline(never)]
        fn #boxing_name<'boxed>(#inputs)
            -> ::core::pin::Pin<::std::boxed::Box<dyn ::core::future::Future<Output = #output> #send + 'boxed>>
        {
            ::std::boxed::Box::pin(#scope #body_name(#(#arguments),*))
        }

        #body
    })
}

/// Returns the name of a parameter, and removes its `mut`: it is only passed on.
fn pass_on(parameter: &mut FnArg) -> Result<Tokens, Error> {
    match parameter {
        FnArg::Receiver(receiver) => {
            receiver.mutability = None;
            Ok(receiver.self_token.to_token_stream())
        }
        FnArg::Typed(typed) => match &mut *typed.pat {
            Pat::Ident(binding) => {
                binding.mutability = None;
                Ok(binding.ident.to_token_stream())
            }
            pattern => Err(Error::new_spanned(pattern, "expected a name")),
        },
    }
}

fn names_self(tokens: Tokens) -> bool {
    tokens.into_iter().any(|token| match token {
        TokenTree::Ident(name) => name == "self" || name == "Self",
        TokenTree::Group(group) => names_self(group.stream()),
        _ => false,
    })
}

/// Gives every elided lifetime the name of the box's lifetime.
struct OneLifetime;

impl VisitMut for OneLifetime {
    fn visit_receiver_mut(&mut self, receiver: &mut syn::Receiver) {
        if let syn::ReceiverKind::Reference(_, lifetime, _) = &mut receiver.kind {
            lifetime.get_or_insert(parse_quote!('boxed));
        }
        visit_mut::visit_receiver_mut(self, receiver);
    }

    fn visit_type_reference_mut(&mut self, reference: &mut syn::TypeReference) {
        reference.lifetime.get_or_insert(parse_quote!('boxed));
        visit_mut::visit_type_reference_mut(self, reference);
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = parse_quote!('boxed);
        }
    }
}
